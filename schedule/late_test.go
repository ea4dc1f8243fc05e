package schedule

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
)

// standsStill makes a replica stand still once, before it asks for a run lock: its tick is on
// record by then.
func standsStill(access *bridge.Access, d time.Duration, meanwhile func()) {
	lock, still := access.Lock, false
	access.Lock = func(ctx context.Context, name string, wait bool, options ...any) (any, error) {
		if !still {
			still = true
			time.Sleep(d)
			meanwhile()
		}
		return lock(ctx, name, wait, options...)
	}
}

// A replica that stood still does not begin a tick after another has run a later one.
func TestATickDoesNotBeginAfterALaterOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*replica
		for _, name := range names(3) {
			r := f.replica(name, 0)
			standsStill(&r.access, 1500*time.Millisecond, func() {})
			r.job("job", everySecond(), time.Millisecond)
			r.Start()
			all = append(all, r)
		}
		time.Sleep(30*time.Second + 500*time.Millisecond)
		f.stop(all)
		f.check()
		missed, told := f.record.Missed("job", f.due(time.Second)), f.skips(ErrTickUndecided)
		if len(missed) != 3 || len(told) != 3 {
			t.Errorf("ticks %v did not run, told were %v; want those of the three that stood still",
				missed, told)
		}
	})
}

// If nobody else came meanwhile, the tick begins late, also after the next instant.
func TestATickThatNobodyOvertookBeginsLate(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *fleet, a, b, _ *claimer) {
		standsStill(&a.access, 5*second, func() {})
		d := newDue(time.Now(), time.Now().Add(second), 0)
		if g := a.gets(t, d); g.took < 5*second {
			t.Errorf("it began after %v, want it to have stood still", g.took)
		}
		b.isRefused(t, d, taken)
	})
}

// A run on request comes between the commit of a tick and its run, or the other way round. Whoever
// begins later has the larger token.
func TestWhoBeginsLaterHasTheLargerToken(t *testing.T) {
	request := func(c *claimer) *grant {
		g, err := c.manual(context.Background(), time.Now(), marksLife)
		if err != nil {
			panic(err)
		}
		_ = g.lock.Unlock(context.Background())
		return g
	}
	t.Run("a tick after a run on request", func(t *testing.T) {
		inBubble(t, func(t *testing.T, _ *fleet, a, b, _ *claimer) {
			var before *grant
			standsStill(&a.access, 5*second, func() { before = request(b) })
			if g := a.gets(t, tickAt(time.Now())); g.fencing <= before.fencing {
				t.Errorf("got token %d, want more than %d", g.fencing, before.fencing)
			}
		})
	})
	t.Run("a run on request after a tick", func(t *testing.T) {
		inBubble(t, func(t *testing.T, _ *fleet, a, b, _ *claimer) {
			var before *grant
			standsStill(&a.access, 5*second, func() { before = b.gets(t, tickAt(time.Now())) })
			if g := request(a); g.fencing <= before.fencing {
				t.Errorf("got token %d, want more than %d", g.fencing, before.fencing)
			}
		})
	})
}
