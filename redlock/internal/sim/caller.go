package sim

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/redlock"
)

// The round trips within which healthy nodes must answer a call. After split votes, a try pauses
// for up to twelve times the length of a bid, and a call may wait for two such tries.
const (
	ampleTrips      = 25
	ampleSplitTrips = 150
)

// A caller is one request of a service. It makes one call, and briefly holds what it wins.
type caller struct {
	*actor
	kept       []*redlock.Lock // see stage
	lateName   string          // gets only the time that the wait for another name has left
	triesSlots bool            // split votes for one slot can use up the time for the other
}

// allCalls are the kinds of calls.
var allCalls = []func(*caller){
	func(c *caller) { c.take("try", c.client.TryLock, c.randomName()) },
	func(c *caller) { c.take("try", c.client.TryLock, c.ownName()) },
	func(c *caller) { c.take("lock", c.client.Lock, c.randomName()) },
	(*caller).tryAny,
	func(c *caller) { c.take("lock any", anySlot(c.client.LockAny), c.randomName()) },
	(*caller).do,
	(*caller).doAll,
	(*caller).extend,
	(*caller).inspect,
}

// A takeFunc takes a lock, given one name or several.
type takeFunc[N any] func(context.Context, N, ...redlock.LockOption) (*redlock.Lock, error)

// anySlot applies take to a semaphore whose first slot is the name itself.
func anySlot(take takeFunc[[]string]) takeFunc[string] {
	return func(ctx context.Context, name string, opts ...redlock.LockOption) (*redlock.Lock, error) {
		return take(ctx, redlock.Slots(name, 2), opts...)
	}
}

func (c *caller) tryAny() {
	c.triesSlots = true
	c.take("try any", anySlot(c.client.TryLockAny), c.randomName())
}

// call calls f with a random deadline, and checks whom its error blames.
func (c *caller) call(what string, f func(context.Context) error) error {
	limit := pick(c.rand, upTo(c.rand, 3*c.trip()), ampleTrips*c.trip(), c.TTL/3)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	err := f(ctx)
	round, ok := errors.AsType[*redlock.RoundError](err)
	if !ok {
		return err
	}
	if c.Scene == HotName && errors.Is(round, redlock.ErrNoQuorum) {
		c.judgeBlame(what, round, limit)
	}
	for _, e := range round.Errs {
		if redisnode.HasCode(e.Err, "NOSCRIPT") {
			c.checker.violation("%s: %s got the error of an earlier round trip: %v", c.actorID, what, e)
		}
	}
	return err
}

// options returns random options, none of which ends a lock before its caller does.
func (c *caller) options() []redlock.LockOption {
	if c.rand.IntN(2) == 0 {
		return nil
	}
	return []redlock.LockOption{pick(c.rand, redlock.WithTTL(c.TTL/2), redlock.WithoutRenewal(),
		redlock.WithMaxHold(c.TTL), redlock.WithMinHold(max(2*c.trip(), time.Millisecond)))}
}

// work holds locks that were just won, for up to a few round trips.
func (c *caller) work(what string, locks ...*redlock.Lock) {
	for _, l := range locks {
		c.recordResult(what+" "+l.Name(), l, nil, c.TTL)
	}
	time.Sleep(pick(c.rand, 0, upTo(c.rand, 4*c.trip())))
}

func (c *caller) take(what string, take takeFunc[string], name string) {
	var l *redlock.Lock
	err := c.call(what, func(ctx context.Context) (err error) {
		l, err = take(ctx, name, c.options()...)
		return err
	})
	if err != nil {
		c.recordResult(what+" "+name, nil, err, c.TTL)
		return
	}
	c.work(what, l)
	if c.rand.IntN(4) == 0 {
		c.handOver(l)
		return
	}
	c.unlock(l)
}

// handOver detaches a lock, resumes it and releases it.
func (c *caller) handOver(l *redlock.Lock) {
	handle, err := l.Detach()
	if err == nil {
		l, err = c.client.Resume(context.Background(), handle)
	}
	c.event(c.actorID, "resume", err)
	if err == nil {
		c.checker.resumed(l, c.actorID, c.TTL)
		c.unlock(l)
	} else if c.Scene == HotName { // elsewhere a node of the handle's bare majority may fail
		c.requireProgress(c.actorID, "cannot resume", err)
	}
}

func (c *caller) do() {
	do := pick(c.rand, c.client.Do, c.client.TryDo)
	err := c.call("do", func(ctx context.Context) error {
		return do(ctx, c.randomName(), func(_ context.Context, l *redlock.Lock) error {
			c.work("do", l)
			return nil
		}, c.options()...)
	})
	c.event(c.actorID, "done", err)
}

func (c *caller) doAll() {
	do := pick(c.rand, c.client.DoAll, c.client.TryDoAll)
	names := redlock.Slots(c.randomName(), 2)
	c.lateName = names[1]
	err := c.call("do all", func(ctx context.Context) error {
		return do(ctx, names, func(_ context.Context, locks []*redlock.Lock) error {
			c.work("do all", locks...)
			return nil
		}, c.options()...)
	})
	c.event(c.actorID, "done all", err)
}

// extend extends a kept lock, if there is one.
func (c *caller) extend() {
	if len(c.kept) == 0 {
		c.do()
		return
	}
	l := pick(c.rand, c.kept...)
	extendFor := func(ctx context.Context) error { return l.ExtendFor(ctx, time.Hour) }
	_ = c.call("extend", func(ctx context.Context) error {
		err := pick(c.rand, l.Extend, extendFor)(ctx)
		c.recordExtend(ctx, l, err)
		return err
	})
}

func (c *caller) inspect() {
	name := c.randomName()
	held := c.checker.newest(name)
	var status redlock.Status
	err := c.call("inspect", func(ctx context.Context) (err error) {
		status, err = c.client.Inspect(ctx, name)
		return err
	})
	if c.Scene.keepsLocks() && err == nil && status.Holder == "" && held.Remaining() > 0 {
		c.checker.violation("%s: Inspect calls the %v free: %+v", c.actorID, held, status)
	}
	c.event(c.actorID, "inspect "+name+": holder "+status.Holder, err)
}
