package guardtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// chronyStep is how far chrony slews a clock in 100 ms, with the default maxslewrate.
const chronyStep = 8300 * time.Microsecond

// slewNodes moves clocks every 100 ms until the test ends: forward on the nodes, and back on the
// machines.
func slewNodes(f *fixture.Fake, nodes []int, machines ...*fixture.Machine) {
	over := f.Context().Done()
	go func() {
		for {
			select {
			case <-over:
				return
			case <-time.After(100 * time.Millisecond):
			}
			for _, i := range nodes {
				f.Nodes[i].StepClock(chronyStep)
			}
			for _, m := range machines {
				slewMachine(m, -chronyStep)
			}
		}
	}()
}

// slewMachine moves both clocks, as a correction without a step does.
func slewMachine(m *fixture.Machine, d time.Duration) {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	m.Mono, m.Wall = m.Mono+d, m.Wall+d
}

// A node's clock is corrected while a holder is cut off. The keys must not expire before the holder
// stops.
func TestSlewedClocksNeverAllowTwoHolders(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
		f.WarmUp(&b.User)
		slewNodes(f, []int{0, 1, 2}, a.Machine)
		la := f.MustLock(&a.User, "k")
		time.Sleep(20 * time.Second)
		f.WantHeld(la)
		a.Cut(0, 1, 2)
		began := time.Now()
		for {
			lb, err := b.TryLock(f.Context(), "k")
			f.WantAtMostOneValid(la, lb)
			if err == nil {
				break
			}
			if time.Since(began) > redlock.DefaultTTL {
				f.Fatalf("still no lock after %v: %v", time.Since(began), err)
			}
			time.Sleep(10 * time.Millisecond)
		}
		wantNoStepLogged(f, b)
	})
}

func TestSlewedClocksGiveALockWithoutRenewalOneHolder(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
		f.WarmUp(&b.User)
		slewNodes(f, []int{0, 1, 2}, a.Machine)
		la := f.MustLock(&a.User, "k", redlock.WithoutRenewal())
		lb, err := b.Lock(f.Context(), "k")
		f.WantErr(err)
		f.WantAtMostOneValid(la, lb)
	})
}

func TestACorrectedClockCostsNoVote(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		la := f.MustLock(&a.User, "k")
		slewNodes(f, []int{0})
		for range 10 {
			time.Sleep(5 * time.Second)
			f.WantHeld(la)
			if n := countNotVoting(f, a); n != 0 {
				f.Errorf("%d nodes do not vote, want 0", n)
			}
		}
		wantNoStepLogged(f, a)
	})
}

func TestSmallDriftFactorWarnsOfSlewing(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{DriftFactor: 0.01})
		f.MustLock(&a.User, "k")
		slewNodes(f, []int{0})
		time.Sleep(10 * time.Second)
		if !strings.Contains(a.Log.String(), "stepped") {
			f.Errorf("no warning, although the clock is corrected faster than the lock allows"+
				" for:\n%s", a.Log)
		}
	})
}

// The longer a client has not sampled a clock, the larger the step that it mistakes for slewing.
// The health check therefore samples the clock too.
func TestAStepIsNoticedAfterAnIdleHour(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		f.WarmUp(&a.User)
		for range 360 {
			time.Sleep(10 * time.Second)
			for _, n := range f.Nodes {
				n.BreakListeners() // triggers the health check on fake nodes
			}
		}
		time.Sleep(10 * time.Second) // so that the step does not race with the last contact
		f.Nodes[0].StepClock(2 * time.Second)
		f.MustLock(&a.User, "k")
		time.Sleep(time.Second)
		if !strings.Contains(a.Log.String(), "its clock was stepped by 1.") {
			f.Errorf("the step was not noticed:\n%s", a.Log)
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
			fixture.InBubble(t, 1, func(f *fixture.Fake) {
				l := f.MustLock(f.User(redlock.Config{DriftFactor: c.factor}), "k", c.opts...)
				if left := l.Remaining(); left != c.want {
					f.Errorf("valid for %v, want %v", left, c.want)
				}
			})
		})
	}
}
