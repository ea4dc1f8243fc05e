package guardtest

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with wrong clocks, on the nodes and on the client's machine.

// wantNoStepLogged fails the test if the process has logged a clock step.
func wantNoStepLogged(f *fixture.Fake, p *fixture.Process) {
	f.Helper()
	for _, words := range []string{"stepped", "was suspended"} {
		if strings.Contains(p.Log.String(), words) {
			f.Errorf("a clock step was wrongly logged:\n%s", p.Log)
		}
	}
}

// countNotVoting returns how many nodes do not vote for the process.
func countNotVoting(f *fixture.Fake, p *fixture.Process) (n int) {
	for _, status := range p.Nodes(f.Context()) {
		if status.Err != nil {
			n++
		}
	}
	return n
}

func TestClockSlewIsNotAStep(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		f.AdmitAll()
		for i, n := range f.Nodes {
			n.StepClock(time.Duration(i-2) * 17 * time.Minute) // wrong from the start
			n.Faults().DelayRequests(fakenode.Jitter(uint64(i), 0, 2*time.Millisecond))
			n.Faults().DelayReplies(fakenode.Jitter(uint64(i), 0, 2*time.Millisecond))
		}
		a := f.Process(redlock.Config{})
		rates := []float64{500e-6, -500e-6, 0, 500e-6, -300e-6}
		for i := range 24 * 6 { // one day, with a burst of 1 to 3 locks every ten minutes
			for j, n := range f.Nodes {
				n.Drift(rates[(i/36+j)%5])
			}
			for range 1 + i%3 {
				l := f.MustLock(&a.User, "k")
				f.WantErr(l.Unlock(f.Context()))
			}
			time.Sleep(10 * time.Minute)
		}
		wantNoStepLogged(f, a)
		if n := countNotVoting(f, a); n != 0 {
			f.Errorf("%d nodes do not vote, want 0", n)
		}
	})
}

func TestClockSlowRepliesAreNotAStep(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		f.WarmUp(&a.User)
		for i, n := range f.Nodes {
			n.Faults().DelayRequests(fakenode.Jitter(uint64(i), 0, 124*time.Millisecond))
			n.Faults().DelayReplies(fakenode.Jitter(uint64(i)+9, 0, 124*time.Millisecond))
		}
		for i := range 300 {
			l, err := a.Lock(f.WithTimeout(10*time.Second), "k")
			if err != nil {
				f.Fatal(err)
			}
			f.WantErr(l.Unlock(f.Context()))
			if i%10 == 0 {
				fixture.Freeze(100*time.Millisecond, f.Nodes[i/10%5])
			}
			time.Sleep(time.Duration(i) * time.Millisecond)
		}
		wantNoStepLogged(f, a)
	})
}

// One or two of five nodes step an hour ahead or back while a lock is held.
func TestClockSteppedMinority(t *testing.T) {
	t.Parallel()
	for count := 1; count <= 2; count++ {
		for _, step := range []time.Duration{time.Hour, -time.Hour} {
			t.Run(fmt.Sprintf("nodes=%d/step=%v", count, step), func(t *testing.T) {
				t.Parallel()
				fixture.InBubble(t, 5, func(f *fixture.Fake) {
					f.AdmitAll()
					a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
					f.WarmUp(&a.User)
					f.WarmUp(&b.User)
					la := f.MustLock(&a.User, "k")
					for _, n := range f.Nodes[:count] {
						n.StepClock(step)
					}
					stepped := time.Now()
					contend := func(p *fixture.Process, d time.Duration) {
						for began := time.Now(); time.Since(began) < d; {
							lb, err := p.TryLock(f.Context(), "k")
							f.WantAtMostOneValid(la, lb)
							if err == nil {
								f.Fatalf("got the lock %v after the step", time.Since(stepped))
							}
							time.Sleep(50 * time.Millisecond)
						}
					}
					contend(b, 2*time.Second)
					c := f.Process(redlock.Config{}) // has no earlier clock readings
					if n := countNotVoting(f, c); n != count {
						f.Errorf("%d nodes do not vote for a new process, want %d", n, count)
					}
					contend(c, 5*time.Second)
					for i, n := range c.Nodes(f.Context())[:count] {
						if left := n.VotesFrom.Sub(f.Nodes[i].Now()); left <= 0 || left > 10*time.Second {
							f.Errorf("node %d votes in %v, want within MaxTTL", i+1, left)
						}
					}
					// Process a is the last to detect the step and record it on the nodes, at its
					// first renewal.
					time.Sleep(time.Until(stepped.Add(redlock.DefaultTTL/3 + 10200*time.Millisecond)))
					for i, p := range []*fixture.Process{a, b, c} {
						if i > 0 && countNotVoting(f, p) != 0 {
							f.Errorf("%d nodes do not vote MaxTTL later, want 0", countNotVoting(f, p))
						}
						if strings.Contains(p.Log.String(), "was suspended") {
							f.Errorf("the process blamed its own clock:\n%s", p.Log)
						}
					}
					contend(b, time.Second)
					f.WantHeld(la)
					f.WantErr(la.Unlock(f.Context()))
					time.Sleep(time.Second)
					lb, err := b.TryLock(f.Context(), "k")
					f.WantErr(err)
					if lb.Token() <= la.Token() {
						f.Errorf("token %d after %d", lb.Token(), la.Token())
					}
				})
			})
		}
	}
}

// The clocks of three of five nodes step. The holder cannot distinguish that from a step of its own
// clock, and assumes that its own clock stepped.
//
// valkey-io/valkey #2651: keys expire by the wall clock of the server, so a step forward ends all
// locks at once.
func TestClockSteppedMajority(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{time.Hour, -time.Hour} {
		t.Run(step.String(), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				f.AdmitAll()
				a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
				f.WarmUp(&a.User)
				f.WarmUp(&b.User)
				la := f.MustLock(&a.User, "k")
				for _, n := range f.Nodes[:3] {
					n.StepClock(step)
				}
				time.Sleep(3400 * time.Millisecond) // TTL/3: a renewal
				if step > 0 {
					f.WantLost(la)
				} else {
					f.WantHeld(la) // keys that expire late are harmless
					f.WantErr(la.Unlock(f.Context()))
				}
				lb, err := b.Lock(f.WithTimeout(time.Minute), "k")
				f.WantErr(err)
				if lb.Token() <= la.Token() {
					f.Errorf("token %d after %d", lb.Token(), la.Token())
				}
				f.WantAtMostOneValid(la, lb)
			})
		})
	}
}

// A client blames its own clock only if several nodes step together. Old steps of other nodes do
// not count, nor do nodes that are not known to have stepped.
func TestClockOnlySimultaneousStepsAreLocal(t *testing.T) {
	t.Parallel()
	t.Run("three nodes, one after another", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			f.AdmitAll()
			a := f.Process(redlock.Config{})
			la := f.MustLock(&a.User, "k")
			for _, n := range f.Nodes[:4] {
				n.StepClock(time.Hour)
				time.Sleep(time.Minute)
			}
			f.WantHeld(la)
			if strings.Contains(a.Log.String(), "was suspended") {
				f.Errorf("the process blamed its own clock:\n%s", a.Log)
			}
		})
	})
	t.Run("the only node ever contacted", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			a, b := f.Process(redlock.Config{TTL: time.Minute}),
				f.Process(redlock.Config{TTL: time.Minute})
			a.Cut(2)
			la := f.MustLock(&a.User, "k", redlock.WithoutRenewal()) // nodes 1 and 2
			b.Cut(1, 2)
			f.WantErr(f.TryLock(&b.User, "other"), redlock.ErrNoQuorum) // contacts only node 1
			f.Nodes[0].StepClock(time.Hour)
			b.Nodes(f.Context())
			time.Sleep(time.Second)
			b.Heal(2)
			time.Sleep(time.Second)
			lb, err := b.TryLock(f.Context(), "k")
			f.WantAtMostOneValid(la, lb)
			if err == nil {
				f.Error("got the lock with the vote of a node whose clock had stepped")
			}
		})
	})
	t.Run("a node on the same machine", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			a, b := f.Process(redlock.Config{TTL: time.Minute}),
				f.Process(redlock.Config{TTL: time.Minute})
			f.WarmUp(&b.User)
			a.Cut(2)
			la := f.MustLock(&a.User, "k", redlock.WithoutRenewal()) // nodes 1 and 2
			b.Cut(0)
			f.Nodes[1].StepClock(time.Hour) // B runs on the machine of node 2
			b.Machine.Step(time.Hour)
			lb, err := b.TryLock(f.Context(), "k")
			f.WantAtMostOneValid(la, lb)
			if err == nil {
				f.Error("got the lock with the vote of a node whose clock had stepped")
			}
			time.Sleep(time.Second)
			_, err = b.TryLock(f.Context(), "k")
			if err == nil {
				f.Error("got the lock with the vote of a node whose clock had stepped")
			}
		})
	})
}

// If a node's data moves to another machine, its keys expire by the clock there.
func TestKeysMoveBetweenClocks(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
		f.WarmUp(&a.User)
		f.WarmUp(&b.User)
		f.MustLock(&a.User, "k", redlock.WithoutRenewal())
		a.Cut(0, 1, 2)                  // simulates a crash
		for _, n := range f.Nodes[:2] { // restarted on machines whose clocks are behind
			kept := n.Snapshot()
			n.StepClock(-30 * time.Second)
			n.RestartFromSnapshot(kept)
		}
		began := time.Now()
		lb, err := b.Lock(f.WithTimeout(2*time.Minute), "k")
		f.WantErr(err)
		// The client cannot detect that the keys expire later there. That only delays other
		// clients.
		f.WantTook(began, 39*time.Second, 45*time.Second)
		f.WantHeld(lb)
		// B knew the nodes before, so it does detect that their clocks have changed.
		if !strings.Contains(b.Log.String(), "stepped\" by=-30s") {
			f.Errorf("B did not log the step:\n%s", b.Log)
		}
	})
}

// Only a client that knew the node before can see that its clock has stepped.
func TestUnobservedClockStep(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, known bool) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			cfg := redlock.Config{TTL: time.Minute}
			a, b := f.Process(cfg), f.Process(cfg)
			a.Cut(2)
			la := f.MustLock(&a.User, "k", redlock.WithoutRenewal())
			if known {
				b.Nodes(f.Context())
			}
			b.Cut(0)
			f.Nodes[1].StepClock(time.Hour)
			lb, err := b.TryLock(f.Context(), "k")
			if known {
				f.WantAtMostOneValid(la, lb)
				f.WantNoVote(err)
				c := f.Process(cfg) // other clients learn of the step from the node
				c.Cut(0)
				time.Sleep(time.Second)
				f.WantNoVote(f.TryLock(&c.User, "k"))
				return
			}
			// This is the documented limit: both clients hold the lock, and only the fencing token
			// orders them.
			f.WantErr(err)
			if lb.Token() <= la.Token() {
				f.Errorf("token %d after %d", lb.Token(), la.Token())
			}
			// A knew the node, so it detects the step at its next renewal.
			_ = la.Extend(f.Context())
			time.Sleep(time.Second)
			if !strings.Contains(a.Log.String(), "stepped") {
				f.Errorf("A did not log the step:\n%s", a.Log)
			}
		})
	}
	t.Run("not detected: a new process", func(t *testing.T) { run(t, false) })
	t.Run("detected: a process that knew the node", func(t *testing.T) { run(t, true) })
}

// On a machine that was suspended, all nodes seem to have stepped.
func TestSuspendedMachine(t *testing.T) {
	t.Parallel()
	for _, wallCatchesUp := range []bool{false, true} {
		for _, missed := range []time.Duration{time.Second, 3 * time.Second, 15 * time.Second,
			time.Hour} {
			t.Run(fmt.Sprintf("wallKnows=%v/missed=%v", wallCatchesUp, missed), func(t *testing.T) {
				t.Parallel()
				fixture.InBubble(t, 5, func(f *fixture.Fake) {
					f.AdmitAll()
					a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
					f.WarmUp(&a.User)
					f.WarmUp(&b.User)
					la := f.MustLock(&a.User, "k", redlock.WithoutRenewal())
					until := time.Now().Add(10 * time.Second) // when the keys expire
					a.Sleep(missed, wallCatchesUp)
					if wallCatchesUp {
						if left := la.Remaining(); left > time.Until(until) {
							f.Errorf("%v remaining at the first check, the keys have %v", left, time.Until(until))
						}
					}
					// A probe may have been lost just before the machine woke. The next one can take
					// longer than ProbeInterval, because probes are spread over their timeout.
					time.Sleep(time.Second)
					wantNoStepLogged(f, b)
					_ = f.TryLock(&a.User, "other") // contacts the nodes
					time.Sleep(100 * time.Millisecond)
					if left := la.Remaining(); left > max(time.Until(until), 0) {
						f.Errorf("%v remaining, the keys have %v", left, time.Until(until))
					} else if want := time.Until(until) - 1602*time.Millisecond; want > 0 &&
						left < want-10*time.Millisecond {
						f.Errorf("%v remaining, want about %v: the suspension was deducted twice", left, want)
					}
					// Unless its wall clock shows the suspension, A must allow for a jump of the nodes.
					if !wallCatchesUp {
						if n := countNotVoting(f, b); n != 0 {
							f.Errorf("%d nodes do not vote for another process, want 0", n)
						}
						time.Sleep(redlock.DefaultTTL)
					}
					// The suspension has not quarantined any node.
					for i, p := range []*fixture.Process{a, b, f.Process(redlock.Config{})} {
						if n := countNotVoting(f, p); n != 0 {
							f.Errorf("process %d: %d nodes do not vote, want 0:\n%s", i, n, p.Log)
						}
					}
					l := f.MustLock(&b.User, "b")
					f.WantErr(l.Unlock(f.Context()))
					l = f.MustLock(&a.User, "a")
					f.WantErr(l.Unlock(f.Context()))
				})
			})
		}
	}
	t.Run("the connections come back one by one", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			f.AdmitAll()
			a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
			f.WarmUp(&a.User)
			f.WarmUp(&b.User)
			a.Machine.Suspend()
			a.Cut(0, 1, 2, 3, 4)
			time.Sleep(time.Hour)
			a.Machine.Wake(false)
			go func() { // the application keeps calling
				for range 50 {
					_ = f.TryLock(&a.User, "other")
					time.Sleep(100 * time.Millisecond)
				}
			}()
			for i := range 5 {
				time.Sleep(400 * time.Millisecond)
				a.Heal(i)
				if n := countNotVoting(f, b) + countNotVoting(f, f.Process(redlock.Config{})); n != 0 {
					f.Errorf("with %d connections back: %d nodes do not vote, want 0", i, n)
				}
			}
			time.Sleep(10 * time.Second)
			if n := countNotVoting(f, a) + countNotVoting(f, b); n != 0 {
				f.Errorf("%d nodes do not vote, want 0:\n%s", n, a.Log)
			}
			if n := strings.Count(a.Log.String(), "was suspended"); n != 1 {
				f.Errorf("the suspension was logged %d times, want once:\n%s", n, a.Log)
			}
		})
	})
	t.Run("the clock samples of the other nodes are lost", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			f.AdmitAll()
			a := f.Process(redlock.Config{})
			f.WarmUp(&a.User)
			a.Machine.Suspend()
			a.Cut(0, 1, 2, 3, 4)
			time.Sleep(time.Hour)
			a.Machine.Wake(false)
			a.Heal(0)
			synctest.Wait() // node 0 shows the step, so the client asks the others for their time
			a.Heal(1, 2, 3, 4)
			time.Sleep(time.Second)
			if n := countNotVoting(f, f.Process(redlock.Config{})); n != 0 {
				f.Errorf("%d nodes do not vote for a new process, want 0", n)
			}
			time.Sleep(redlock.DefaultTTL) // A allows for a jump of the nodes
			began := time.Now()
			if n := countNotVoting(f, a); n != 0 {
				f.Errorf("%d nodes do not vote, want 0:\n%s", n, a.Log)
			}
			f.WantTook(began, 0, 0)
			f.WantLocksFor(a, fixture.DefaultTimeout)
		})
	})
	t.Run("a round that began before the suspension is discarded", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			f.AdmitAll()
			a := f.Process(redlock.Config{NodeTimeout: 2500 * time.Millisecond})
			f.WarmUp(&a.User)
			la := f.MustLock(&a.User, "k", redlock.WithoutRenewal())
			before := la.Remaining()
			a.Machine.Suspend()
			for i := range a.Links {
				a.Links[i].Faults().DelayReplies(fakenode.Fixed(2 * time.Second))
			}
			result := make(chan error, 1)
			go func() { result <- la.Extend(f.Context()) }()
			synctest.Wait()
			for i := range a.Links {
				a.Links[i].Faults().Clear()
			}
			time.Sleep(1500 * time.Millisecond)
			a.Machine.Wake(false)
			_ = f.TryLock(&a.User, "other")
			synctest.Wait()
			if !strings.Contains(a.Log.String(), "was suspended") {
				f.Fatalf("the suspension was not seen:\n%s", a.Log)
			}
			f.WantErr(<-result, redlock.ErrNoQuorum)
			if left := la.Remaining(); left > before-2*time.Second {
				f.Errorf("%v remaining, had %v two seconds ago", left, before)
			}
			time.Sleep(time.Millisecond) // old timestamps in late replies can resemble another step
			f.WantErr(la.Extend(f.Context()))
		})
	})
}

// If a node's clock is set back, its admission time lies in its future. The guard record is then
// rewritten.
func TestGuardRecordInTheFuture(t *testing.T) {
	t.Parallel()
	for _, known := range []bool{true, false} {
		t.Run(fmt.Sprintf("known=%v", known), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				p := f.Process(redlock.Config{})
				f.WantNoVote(f.TryLock(&p.User, "k"))
				time.Sleep(9 * time.Second)
				for _, n := range f.Nodes {
					n.StepClock(-24 * time.Hour)
				}
				stepped := time.Now()
				if !known {
					p = f.Process(redlock.Config{})
				}
				_, err := p.Lock(f.WithTimeout(time.Hour), "k")
				f.WantErr(err)
				f.WantTook(stepped, 10*time.Second, 12*time.Second)
			})
		})
	}
}

// Several clients detect the same step at once. Each logs it, and the node is quarantined only
// once.
func TestClockStepFoundByManyAtOnce(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		f.AdmitAll()
		var all []*fixture.Process
		for range 6 {
			p := f.Process(redlock.Config{})
			f.WarmUp(&p.User)
			all = append(all, p)
		}
		f.Nodes[2].StepClock(time.Hour)
		var asked sync.WaitGroup
		for i, p := range all {
			asked.Go(func() {
				if l, err := p.TryLock(f.Context(), fmt.Sprint(i)); err == nil {
					f.WantErr(l.Unlock(f.Context()))
				}
			})
		}
		asked.Wait()
		time.Sleep(10500 * time.Millisecond)
		for i, p := range all {
			if n := countNotVoting(f, p); n != 0 {
				f.Errorf("process %d: %d nodes do not vote after MaxTTL", i, n)
			}
			if n := strings.Count(p.Log.String(), "stepped"); n != 1 {
				f.Errorf("process %d: logged %d times, want once:\n%s", i, n, p.Log)
			}
		}
	})
}
