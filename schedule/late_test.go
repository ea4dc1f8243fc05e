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
