package redlock_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// redis/go-redis #790; envoyproxy/ratelimit 1191: connections to a demoted node returned READONLY
// until the process was restarted.
func TestDemotedNodes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{TTL: time.Second})
		f.WarmUp(u)
		f.Nodes[0].Demote(f.Nodes[4])
		f.WantErr(f.MustLock(u, "k").Unlock(f.Context()))
		for _, n := range f.Nodes[1:3] {
			n.Demote(f.Nodes[4])
		}
		err := f.TryLock(u, "k")
		f.WantErr(err, redlock.ErrNoQuorum)
		if errs := f.RoundError(err).Errs; len(errs) != 3 || errs[0].Node != "node0:6379" {
			t.Errorf("got %v, want the three that were demoted", err)
		}
		for _, n := range f.Nodes[:3] {
			n.Promote()
		}
		// The nodes may have lost their votes, so they are quarantined for MaxTTL. Former replicas
		// wait ten seconds longer, because they may have had a replica of their own.
		if _, err := u.Lock(f.WithTimeout(30*time.Second), "k"); err != nil {
			t.Errorf("after the repair: %v", err)
		}
	})
}

// redis/go-redis #1737, #3289: after a restart all retries were spent on dead connections; after a
// long outage only "pool timeout" came back.
func TestRestartsAndOutages(t *testing.T) {
	t.Parallel()
	t.Run("broken connections do not fail a round", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			for _, n := range f.Nodes[:3] {
				var once sync.Once
				n.Faults().BreakReplies(func(calls int) int {
					left := calls
					once.Do(func() { left = 0 })
					return left
				})
			}
			f.MustLock(u, "k")
		})
	})
	t.Run("a minute without a majority under 64 callers", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			for i, n := range f.Nodes[:3] {
				if i == 0 {
					n.Faults().Down(true)
				} else {
					n.Faults().Partition(true)
				}
			}
			over := time.Now().Add(time.Minute)
			var all sync.WaitGroup
			for i := range 64 {
				all.Go(func() {
					for time.Now().Before(over) {
						if err := f.TryLock(u, fmt.Sprint("k", i)); !errors.Is(err, redlock.ErrNoQuorum) {
							t.Errorf("got %v, want ErrNoQuorum", err)
						}
						time.Sleep(time.Second)
					}
				})
			}
			all.Wait()
			for _, n := range f.Nodes[:3] {
				n.Faults().Clear()
			}
			time.Sleep(time.Second)
			f.MustLock(u, "k")
			f.WantKeys("k", 5)
		})
	})
}

// Unanswered probes must leave room for the next one, whenever the partition ends.
func TestNodeVotesWithinASecondOfAPartition(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		for lasts := 5 * time.Second; lasts < 15*time.Second; lasts += 50 * time.Millisecond {
			name := fmt.Sprint(lasts)
			f.Nodes[0].Faults().Partition(true)
			f.WarmUp(u)
			time.Sleep(lasts)
			f.Nodes[0].Faults().Clear()
			time.Sleep(time.Second)
			l := f.MustLock(u, name)
			f.WantKeys(name, 3)
			if err := l.Unlock(f.Context()); err != nil {
				f.Fatal(err)
			}
		}
	})
}

// What was lost in a partition times out only later, when the node may be answering again.
func TestTimeoutOfAnOldRequestDoesNotFailANodeThatAnswers(t *testing.T) {
	t.Parallel()
	loseRequest := func(f *fixture.Fake, p *fixture.Process, name string) {
		go func() { _, _ = p.Inspect(f.Context(), name) }()
		synctest.Wait()
	}
	for name, scene := range map[string]struct {
		partition    func(*fixture.Fake, *fixture.Process)
		wantWarnings int
	}{
		"a request": {partition: func(f *fixture.Fake, p *fixture.Process) { loseRequest(f, p, "a") }},
		"a health check": {partition: func(f *fixture.Fake, _ *fixture.Process) {
			f.Nodes[0].BreakListeners()
			synctest.Wait()
		}},
		"a request from before a probe": {wantWarnings: 1,
			partition: func(f *fixture.Fake, p *fixture.Process) {
				loseRequest(f, p, "a")
				time.Sleep(fixture.DefaultTimeout / 2)
				loseRequest(f, p, "b")
				time.Sleep(fixture.DefaultTimeout/2 + time.Millisecond)
			}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 1, func(f *fixture.Fake) {
				f.AdmitAll()
				p := f.Process(redlock.Config{})
				f.WarmUp(&p.User)
				p.Cut(0)
				scene.partition(f, p)
				p.Heal(0)
				time.Sleep(time.Second)
				if scene.wantWarnings > 0 {
					time.Sleep(fixture.DefaultTimeout) // only the probe has been answered
				}
				f.WantLocksFor(p, 4*fixture.DefaultTimeout) // the timeout of a health check
				if n := strings.Count(p.Log.String(), "node is failing"); n != scene.wantWarnings {
					f.Errorf("got %d warnings, want %d:\n%s", n, scene.wantWarnings, p.Log)
				}
			})
		})
	}
}
