package quorum

import (
	"hash/maphash"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

// The keys of a name. Those of the register and of the queue begin with a mark that no name may
// begin with, so the register of one name is never the lock of another.
func (e *Engine) lockKey(name string) string     { return e.set.Prefix + name }
func (e *Engine) registerKey(name string) string { return e.set.Prefix + "ql:h:" + name }
func (e *Engine) queueKey(name string) string    { return e.set.Prefix + "ql:free:" + name }

// channelLength is how many characters at the end of a channel's name differ from client to client.
const channelLength = 10

// waiterChannel returns the channel on which this client waits for a name. It is always the same,
// so a client that gives up and comes back has only one place in the queue. The mark in it keeps it
// apart from all names.
func (e *Engine) waiterChannel(name string) string {
	sum := maphash.String(e.seed, name) | 1<<63 // 13 digits
	return e.queueKey("ql:") + strconv.FormatUint(sum, 36)[13-channelLength:]
}

// acquireMessage asks for the lock, or plants it. The command keeps the pointers token and
// proposed, and reads them when it is sent.
func (e *Engine) acquireMessage(
	p *acquireParcel, name string, token *string, ttl time.Duration, proposed *uint64,
) *Command {
	p.Command = Command{Script: script.Acquire, Key: e.lockKey(name), Common: e.acquireCommon(ttl)}
	p.register = e.registerKey(name)
	p.own = [...]any{&p.Key, &p.register, token, proposed}
	p.Own = p.own[:]
	return &p.Command
}

// acquireTerms are what the shared arguments of an acquire depend on.
type acquireTerms struct {
	ttl     time.Duration
	largest *millis
}

// acquireCommon returns the arguments that all acquires with this TTL share.
func (e *Engine) acquireCommon(ttl time.Duration) *Common {
	terms := acquireTerms{ttl, e.largest.Load()}
	return e.acquires.common(terms, func() Common {
		return e.shared(terms, terms.largest.life)
	})
}

// shared returns the keys and arguments that follow the lock's own in an acquire. life is that of
// the register. more are the further arguments of a claim, or of a client that waits.
func (e *Engine) shared(t acquireTerms, life any, more ...any) Common {
	return Common{Keys: []any{e.args.node}, Args: append([]any{ceilMillis(t.ttl), e.args.allowance,
		e.args.floorAge, life, "", e.args.maxTTL, t.largest.boxed}, more...)}
}

// QueueLife is how long a node keeps the queue of a name after a client last took a place in it.
const QueueLife = 10 * time.Minute

// awaitCommon returns the same as acquireCommon for a client that listens for releases, and its
// place in the queue.
func (e *Engine) awaitCommon(c Claim) *Common {
	largest := e.largest.Load()
	common := e.shared(acquireTerms{c.TTL, largest}, largest.life,
		c.Subscription.channel, c.Subscription.since, ceilMillis(QueueLife), c.Gone)
	common.Keys = append(common.Keys, e.queueKey(c.Name))
	return &common
}

// claimTerms are what the shared arguments of a claim depend on.
type claimTerms struct {
	acquireTerms
	life  time.Duration
	tick  int64
	leave bool
}

// claimCommon returns the arguments that a claim shares with others: those of an acquire, but with
// the life of the job's marks, and the tick.
func (e *Engine) claimCommon(c Claim) *Common {
	mode := ""
	if c.Leave {
		mode = "leave"
	}
	terms := claimTerms{acquireTerms{c.TTL, e.largest.Load()}, c.Life, c.Tick, c.Leave}
	return e.claims.common(terms, func() Common {
		return e.shared(terms.acquireTerms, ceilMillis(c.Life+registerStep), c.Tick, mode)
	})
}

// commitTerms are what the shared arguments of a commit depend on.
type commitTerms struct {
	tick, from  int64
	state       string
	grace, life time.Duration
}

// commitMessage puts a tick on record.
func (e *Engine) commitMessage(c Commit) *Command {
	key := e.lockKey(c.Name)
	terms := commitTerms{c.Tick, c.From, c.State, c.Grace, c.Life}
	common := e.commits.common(terms, func() Common {
		return Common{Args: []any{c.Tick, c.State, ceilMillis(c.Grace), ceilMillis(c.Life + registerStep),
			c.From}}
	})
	return &Command{Script: script.Commit, Key: key, Common: common,
		Own: []any{key, e.registerKey(c.Name), c.Token, c.Fencing}}
}

// confirmMessage asks whether a lease is still held, and moves the leader's mark to reading.
func (e *Engine) confirmMessage(name, token string, reading int64, guard time.Duration) *Command {
	key := e.lockKey(name)
	return newCommand(script.Confirm, key, key, e.registerKey(name),
		token, reading, ceilMillis(guard), e.args.marksLife)
}

// admitMessage settles from when a node with a new memory votes. The modes are those of admit.lua.
func (e *Engine) admitMessage(lag time.Duration, mode string, r redisnode.Replication) *Command {
	there := any(r.Replicas)
	if e.set.TrustReplicas {
		there = ""
	}
	return newCommand(script.Admit, e.nodeKey,
		e.args.node, e.args.maxTTL, ceilMillis(lag), mode, r.Identity, r.Former, there,
		e.args.floorAge)
}

// extendMessage prolongs the lock on nodes where the key is ours.
func (e *Engine) extendMessage(name, token string, ttl time.Duration, keepRegister bool) *Command {
	life := any("0")
	if keepRegister {
		life = e.largest.Load().life
	}
	key := e.lockKey(name)
	return &Command{Script: script.Extend, Key: key, Own: []any{key, e.registerKey(name), token},
		Common: &Common{Args: []any{ceilMillis(ttl), life}}}
}

// raiseMessage lifts the register to the fencing token.
func (e *Engine) raiseMessage(name, token string, fencing uint64) *Command {
	key := e.lockKey(name)
	return newCommand(script.Raise, key,
		key, e.registerKey(name), token, fencing, e.largest.Load().life)
}

// releaseMessage frees the lock on nodes where the key is ours. If k.Keep is set, the key stays for
// that long.
func (e *Engine) releaseMessage(p *releaseParcel, k Keys) *Command {
	p.Command = Command{Script: script.Release, Key: e.lockKey(k.Name), Common: freed}
	switch {
	case k.Keep > 0 && k.Silent:
		p.Common = &Common{Args: []any{ceilMillis(k.Keep), "silent"}}
	case k.Keep > 0:
		p.Common = &Common{Args: []any{ceilMillis(k.Keep), ""}}
	case k.Silent:
		p.Common = givenBack
	}
	p.token, p.queue = k.Token, e.queueKey(k.Name)
	p.own = [...]any{&p.Key, &p.queue, &p.token}
	p.Own = p.own[:]
	return &p.Command
}

// The arguments that most releases share.
var (
	freed     = &Common{Args: []any{"0", ""}}
	givenBack = &Common{Args: []any{"0", "silent"}} // nobody is called: the votes never became a lock
)

// swapMessage replaces the lock's owner token from by the token to.
func (e *Engine) swapMessage(name, from, to string, ttl time.Duration) *Command {
	key := e.lockKey(name)
	return newCommand(script.Swap, key,
		key, e.registerKey(name), e.args.node, from, to, ceilMillis(ttl), e.largest.Load().life, e.args.maxTTL)
}

// inspectMessage asks who holds a name at a node, and for its register.
func (e *Engine) inspectMessage(name string) *Command {
	key := e.lockKey(name)
	return newCommand(script.Inspect, key, key, e.registerKey(name))
}

// A latest keeps the last Common that was made, because the next command usually needs the same.
type latest[T comparable] struct{ last atomic.Pointer[termed[T]] }

type termed[T comparable] struct {
	terms T
	Common
}

// common returns the Common for these terms. It makes a new one if the terms have changed.
func (l *latest[T]) common(terms T, make func() Common) *Common {
	last := l.last.Load()
	if last == nil || last.terms != terms {
		last = &termed[T]{terms, make()}
		l.last.Store(last)
	}
	return &last.Common
}

// newCommand makes a command for a script without a form for many locks. words are all its keys,
// then all its arguments.
func newCommand(s *script.Script, key string, words ...any) *Command {
	return &Command{Script: s, Key: key, Own: words}
}

// An acquireParcel is an acquire with room for what its arguments point to, so that it is one
// allocation.
type acquireParcel struct {
	Command
	register string
	own      [4]any
}

// A releaseParcel is the same for a release.
type releaseParcel struct {
	Command
	token, queue string
	own          [3]any
}
