package command

import (
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// An AcquireBuffer holds an acquire command and the values that its arguments point to, so that
// both need only one allocation.
type AcquireBuffer struct {
	script.Command
	counter string
	own     [4]any
}

// Acquire builds in buf the command that takes a lock, or repairs it on a node that lacks the key.
// The command keeps the pointers token and proposed, and reads them when it is sent.
func (b *Builder) Acquire(
	buf *AcquireBuffer, name string, token *string, ttl time.Duration, proposed *uint64,
) *script.Command {
	params := b.AcquireParams(ttl)
	common := b.acquires.Get(params, func() script.Common {
		return b.AcquireCommon(params, params.largest.counterTTL)
	})
	buf.Command = script.Command{Script: script.Acquire, Key: b.Keys.Lock(name), Common: common}
	buf.counter = b.Keys.Counter(name)
	buf.own = [...]any{&buf.Key, &buf.counter, token, proposed}
	buf.Own = buf.own[:]
	return &buf.Command
}

// AcquireParams determine the arguments that an acquire shares with other acquires.
type AcquireParams struct {
	ttl     time.Duration
	largest *maxTTLArgs
}

// AcquireParams returns those of an acquire with the given TTL that is sent now.
func (b *Builder) AcquireParams(ttl time.Duration) AcquireParams {
	return AcquireParams{ttl, b.largest.Load()}
}

// AcquireCommon returns the keys and arguments that follow the lock's own in an acquire. more are
// the additional arguments of a claim, or of a waiting client.
func (b *Builder) AcquireCommon(p AcquireParams, counterTTL any, more ...any) script.Common {
	return script.Common{Keys: []any{b.nodeKey}, Args: append([]any{CeilMillis(p.ttl),
		b.allowance, b.floorAge, counterTTL, "", b.maxTTL, p.largest.millis}, more...)}
}

// A Waiter is a client that joins the wait queue of a lock if a node refuses it.
type Waiter struct {
	Channel string // see WaiterChannel
	Since   int64  // when the client began to wait, by the quorum clock, us
	Gone    string // a waiter that was notified and did not come, to be removed from the queue
}

// AsAwait turns the acquire in buf into the acquire of a waiting client.
func (b *Builder) AsAwait(buf *AcquireBuffer, name string, ttl time.Duration, w Waiter) {
	largest := b.largest.Load()
	common := b.AcquireCommon(AcquireParams{ttl, largest}, largest.counterTTL,
		w.Channel, w.Since, CeilMillis(queueTTL), w.Gone)
	common.Keys = append(common.Keys, b.Keys.Queue(name))
	buf.Script = script.Await
	buf.Common = &common
}

// Leave returns the command that removes a waiter from the wait queue. Unless the waiter has won,
// a node on which the lock is free notifies the next one.
func (b *Builder) Leave(name string, w Waiter, won bool) *script.Command {
	key, event := b.Keys.Lock(name), ""
	if !won {
		event = w.Channel + strconv.FormatInt(w.Since, 10)
	}
	return New(script.Leave, key, key, b.Keys.Queue(name), w.Channel, event)
}

// Extend returns the command that extends a lock if the key still has this owner token. With
// keepCounter, the command also renews the lock's fencing counter.
func (b *Builder) Extend(
	name, token string, ttl time.Duration, keepCounter bool,
) *script.Command {
	counterTTL := any("0")
	if keepCounter {
		counterTTL = b.largest.Load().counterTTL
	}
	key := b.Keys.Lock(name)
	return &script.Command{Script: script.Extend, Key: key,
		Own:    []any{key, b.Keys.Counter(name), token},
		Common: &script.Common{Args: []any{CeilMillis(ttl), counterTTL}}}
}

// Raise returns the command that raises a lock's fencing counter to the fencing token.
func (b *Builder) Raise(name, token string, fencing uint64) *script.Command {
	key := b.Keys.Lock(name)
	return New(script.Raise, key,
		key, b.Keys.Counter(name), token, fencing, b.largest.Load().counterTTL)
}

// A ReleaseBuffer is like an AcquireBuffer, for a release.
type ReleaseBuffer struct {
	command      script.Command
	token, queue string
	own          [3]any
}

// The arguments that most releases share.
var (
	releaseNow      = &script.Common{Args: []any{"0", ""}}
	releaseSilently = &script.Common{Args: []any{"0", "silent"}}
)

// Release builds in buf the command that releases a lock if the key still has this owner token. If
// keep is positive, the key stays for that long. A silent release notifies no waiting client.
func (b *Builder) Release(
	buf *ReleaseBuffer, name, token string, keep time.Duration, silent bool,
) *script.Command {
	c := &buf.command
	*c = script.Command{Script: script.Release, Key: b.Keys.Lock(name), Common: releaseNow}
	switch {
	case keep > 0 && silent:
		c.Common = &script.Common{Args: []any{CeilMillis(keep), "silent"}}
	case keep > 0:
		c.Common = &script.Common{Args: []any{CeilMillis(keep), ""}}
	case silent:
		c.Common = releaseSilently
	}
	buf.token = token
	buf.queue = b.Keys.Queue(name)
	buf.own = [...]any{&c.Key, &buf.queue, &buf.token}
	c.Own = buf.own[:]
	return c
}

// Forget returns the command that raises a node's token floor, and deletes the fencing counters of
// up to script.MaxMany free locks that are below it.
func (b *Builder) Forget(names []string, floor int64) *script.Command {
	args := make([]any, 2*len(names)+2)
	args[0] = b.nodeKey
	for i, name := range names {
		args[1+i] = b.Keys.Lock(name)
		args[1+len(names)+i] = b.Keys.Counter(name)
	}
	args[len(args)-1] = floor
	return New(script.Forget(len(names)), b.nodeKey.(string), args...)
}

// Swap returns the command that changes a lock's owner token. As a vote request, it does so only on
// a node that may vote.
func (b *Builder) Swap(name, from, to string, ttl time.Duration) *script.Command {
	key, largest := b.Keys.Lock(name), b.largest.Load()
	common := b.AcquireCommon(AcquireParams{ttl, largest}, largest.counterTTL)
	return &script.Command{Script: script.Swap, Key: key,
		Own: []any{key, b.Keys.Counter(name), from, to}, Common: &common}
}

// Inspect returns the command that reads a lock's holder and fencing counter.
func (b *Builder) Inspect(name string) *script.Command {
	key := b.Keys.Lock(name)
	return New(script.Inspect, key, key, b.Keys.Counter(name))
}
