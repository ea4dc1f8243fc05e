package redlock_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// chronyStep is how far chrony slews a clock in 100 ms, with the default maxslewrate.
const chronyStep = 8300 * time.Microsecond

// slew moves clocks every 100 ms until the test ends: forward on the nodes, and back on the
// machines.
func (f *fixture) slew(nodes []int, machines ...*machine) {
	over := f.Context().Done()
	go func() {
		for {
			select {
			case <-over:
				return
			case <-time.After(100 * time.Millisecond):
			}
			for _, i := range nodes {
				f.nodes[i].StepClock(chronyStep)
			}
			for _, m := range machines {
				m.slew(-chronyStep)
			}
		}
	}()
}

// slew moves both clocks, as a correction without a step does.
func (m *machine) slew(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mono, m.wall = m.mono+d, m.wall+d
}

// A node's clock is corrected while a holder is cut off. The keys must not expire before the holder
// stops.
func TestSlewedClocksNeverAllowTwoHolders(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a, b := f.process(redlock.Config{}), f.process(redlock.Config{})
		f.warmUp(&b.user)
		f.slew([]int{0, 1, 2}, a.machine)
		la := f.mustLock(&a.user, "k")
		time.Sleep(20 * time.Second)
		f.wantHeld(la)
		a.cut(0, 1, 2)
		began := time.Now()
		for {
			lb, err := b.TryLock(f.Context(), "k")
			f.wantAtMostOneValid(la, lb)
			if err == nil {
				break
			}
			if time.Since(began) > redlock.DefaultTTL {
				f.Fatalf("still no lock after %v: %v", time.Since(began), err)
			}
			time.Sleep(10 * time.Millisecond)
		}
		f.wantNoStepLogged(b)
	})
}

func TestSlewedClocksGiveALockWithoutRenewalOneHolder(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a, b := f.process(redlock.Config{}), f.process(redlock.Config{})
		f.warmUp(&b.user)
		f.slew([]int{0, 1, 2}, a.machine)
		la := f.mustLock(&a.user, "k", redlock.WithoutRenewal())
		lb, err := b.Lock(f.Context(), "k")
		f.wantErr(err)
		f.wantAtMostOneValid(la, lb)
	})
}

func TestACorrectedClockCostsNoVote(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{})
		la := f.mustLock(&a.user, "k")
		f.slew([]int{0})
		for range 10 {
			time.Sleep(5 * time.Second)
			f.wantHeld(la)
			if n := f.countNotVoting(a); n != 0 {
				f.Errorf("%d nodes do not vote, want 0", n)
			}
		}
		f.wantNoStepLogged(a)
	})
}

func TestSmallDriftFactorWarnsOfSlewing(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{DriftFactor: 0.01})
		f.mustLock(&a.user, "k")
		f.slew([]int{0})
		time.Sleep(10 * time.Second)
		if !strings.Contains(a.log.String(), "stepped") {
			f.Errorf("no warning, although the clock is corrected faster than the lock allows"+
				" for:\n%s", a.log)
		}
	})
}

// The longer a client has not sampled a clock, the larger the step that it mistakes for slewing.
// The health check therefore samples the clock too.
func TestAStepIsNoticedAfterAnIdleHour(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{})
		f.warmUp(&a.user)
		for range 360 {
			time.Sleep(10 * time.Second)
			for _, n := range f.nodes {
				n.BreakListeners() // triggers the health check on fake nodes
			}
		}
		time.Sleep(10 * time.Second) // so that the step does not race with the last contact
		f.nodes[0].StepClock(2 * time.Second)
		f.mustLock(&a.user, "k")
		time.Sleep(time.Second)
		if !strings.Contains(a.log.String(), "its clock was stepped by 1.") {
			f.Errorf("the step was not noticed:\n%s", a.log)
		}
	})
}

func TestTheDriftAllowanceOfALock(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		factor float64
		opts   []redlock.LockOption
		want   time.Duration
	}{
		{0, nil, 8398 * time.Millisecond},
		{0, []redlock.LockOption{redlock.WithoutRenewal()}, 8398 * time.Millisecond},
		{0.1, nil, 8998 * time.Millisecond},
		{0.1, []redlock.LockOption{redlock.WithoutRenewal()}, 8998 * time.Millisecond},
		{0.01, nil, 9898 * time.Millisecond},
	} {
		t.Run(fmt.Sprintf("factor=%v/options=%d", c.factor, len(c.opts)), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 1, func(f *fixture) {
				l := f.mustLock(f.user(redlock.Config{DriftFactor: c.factor}), "k", c.opts...)
				if left := l.Remaining(); left != c.want {
					f.Errorf("valid for %v, want %v", left, c.want)
				}
			})
		})
	}
}
