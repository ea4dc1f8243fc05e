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
func (r *fixture) slew(nodes []int, machines ...*machine) {
	over := r.Context().Done()
	go func() {
		for {
			select {
			case <-over:
				return
			case <-time.After(100 * time.Millisecond):
			}
			for _, i := range nodes {
				r.nodes[i].StepClock(chronyStep)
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

// This test covers P10 in docs/protocol-review.md.
func TestSlewedClocksNeverAllowTwoHolders(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		r.admitAll()
		a, b := r.process(redlock.Config{}), r.process(redlock.Config{})
		r.warmUp(&b.user)
		r.slew([]int{0, 1, 2}, a.machine)
		la := r.mustLock(&a.user, "k")
		time.Sleep(20 * time.Second)
		r.wantHeld(la)
		a.cut(true, 0, 1, 2)
		began := time.Now()
		for {
			lb, err := b.TryLock(r.Context(), "k")
			r.wantAtMostOneValid(la, lb)
			if err == nil {
				break
			}
			if time.Since(began) > redlock.DefaultTTL {
				r.Fatalf("still no lock after %v: %v", time.Since(began), err)
			}
			time.Sleep(10 * time.Millisecond)
		}
		r.wantNoStepLogged(b)
	})
}

func TestACorrectedClockCostsNoVote(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		r.admitAll()
		a := r.process(redlock.Config{})
		la := r.mustLock(&a.user, "k")
		r.slew([]int{0})
		for range 10 {
			time.Sleep(5 * time.Second)
			r.wantHeld(la)
			if n := r.countNotVoting(a); n != 0 {
				r.Errorf("%d nodes do not vote, want 0", n)
			}
		}
		r.wantNoStepLogged(a)
	})
}

func TestSmallDriftFactorWarnsOfSlewing(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		r.admitAll()
		a := r.process(redlock.Config{DriftFactor: 0.01})
		r.mustLock(&a.user, "k")
		r.slew([]int{0})
		time.Sleep(10 * time.Second)
		if !strings.Contains(a.log.String(), "stepped") {
			r.Errorf("no warning, although the clock is corrected faster than the lock allows for:\n%s", a.log)
		}
	})
}

// The longer a client has not sampled a clock, the larger the step that it mistakes for slewing.
// The health check therefore samples the clock too.
func TestAStepIsNoticedAfterAnIdleHour(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		r.admitAll()
		a := r.process(redlock.Config{})
		r.warmUp(&a.user)
		for range 360 {
			time.Sleep(10 * time.Second)
			for _, n := range r.nodes {
				n.BreakListeners() // triggers the health check on fake nodes
			}
		}
		time.Sleep(10 * time.Second) // so that the step does not race with the last contact
		r.nodes[0].StepClock(2 * time.Second)
		r.mustLock(&a.user, "k")
		time.Sleep(time.Second)
		if !strings.Contains(a.log.String(), "its clock was stepped by 1.") {
			r.Errorf("the step was not noticed:\n%s", a.log)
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
		{0, []redlock.LockOption{redlock.WithoutRenewal()}, 9898 * time.Millisecond},
		{0.1, nil, 8998 * time.Millisecond},
		{0.1, []redlock.LockOption{redlock.WithoutRenewal()}, 8998 * time.Millisecond},
		{redlock.DefaultDriftFactor, nil, 9898 * time.Millisecond},
	} {
		t.Run(fmt.Sprintf("factor=%v/options=%d", c.factor, len(c.opts)), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 1, func(r *fixture) {
				l := r.mustLock(r.user(redlock.Config{DriftFactor: c.factor}), "k", c.opts...)
				if left := l.Remaining(); left != c.want {
					r.Errorf("valid for %v, want %v", left, c.want)
				}
			})
		})
	}
}
