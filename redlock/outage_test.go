package redlock_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// redis/go-redis #790; envoyproxy/ratelimit 1191: connections to a demoted node returned READONLY
// until the process was restarted.
func TestDemotedNodes(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(f *fixture) {
		u := f.user(redlock.Config{TTL: time.Second})
		f.warmUp(u)
		f.nodes[0].Demote(f.nodes[4])
		f.wantErr(f.mustLock(u, "k").Unlock(f.Context()))
		for _, n := range f.nodes[1:3] {
			n.Demote(f.nodes[4])
		}
		err := f.tryLock(u, "k")
		f.wantErr(err, redlock.ErrNoQuorum)
		if errs := f.roundError(err).Errs; len(errs) != 3 || errs[0].Node != "node0:6379" {
			t.Errorf("got %v, want the three that were demoted", err)
		}
		for _, n := range f.nodes[:3] {
			n.Promote()
		}
		// The nodes may have lost their votes, so they are quarantined for MaxTTL. Former replicas
		// wait ten seconds longer, because they may have had a replica of their own.
		if _, err := u.Lock(f.withTimeout(30*time.Second), "k"); err != nil {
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
		inBubble(t, 5, func(f *fixture) {
			u := f.user(redlock.Config{})
			f.warmUp(u)
			for _, n := range f.nodes[:3] {
				var once sync.Once
				n.Faults().BreakReplies(func(calls int) int {
					left := calls
					once.Do(func() { left = 0 })
					return left
				})
			}
			f.mustLock(u, "k")
		})
	})
	t.Run("a minute without a majority under 64 callers", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			u := f.user(redlock.Config{})
			f.warmUp(u)
			for i, n := range f.nodes[:3] {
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
						if err := f.tryLock(u, fmt.Sprint("k", i)); !errors.Is(err, redlock.ErrNoQuorum) {
							t.Errorf("got %v, want ErrNoQuorum", err)
						}
						time.Sleep(time.Second)
					}
				})
			}
			all.Wait()
			for _, n := range f.nodes[:3] {
				n.Faults().Clear()
			}
			time.Sleep(time.Second)
			f.mustLock(u, "k")
			f.wantKeys("k", 5)
		})
	})
}

// Unanswered probes must leave room for the next one, whenever the partition ends.
func TestNodeVotesWithinASecondOfAPartition(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		f.warmUp(u)
		for lasts := 5 * time.Second; lasts < 15*time.Second; lasts += 50 * time.Millisecond {
			name := fmt.Sprint(lasts)
			f.nodes[0].Faults().Partition(true)
			f.warmUp(u)
			time.Sleep(lasts)
			f.nodes[0].Faults().Clear()
			time.Sleep(time.Second)
			l := f.mustLock(u, name)
			f.wantKeys(name, 3)
			if err := l.Unlock(f.Context()); err != nil {
				f.Fatal(err)
			}
		}
	})
}

// What was lost in a partition times out only later, when the node may be answering again.
func TestTimeoutOfAnOldRequestDoesNotFailANodeThatAnswers(t *testing.T) {
	t.Parallel()
	loseRequest := func(f *fixture, p *process, name string) {
		go func() { _, _ = p.Inspect(f.Context(), name) }()
		synctest.Wait()
	}
	for name, scene := range map[string]struct {
		partition    func(*fixture, *process)
		wantWarnings int
	}{
		"a request": {partition: func(f *fixture, p *process) { loseRequest(f, p, "a") }},
		"a health check": {partition: func(f *fixture, _ *process) {
			f.nodes[0].BreakListeners()
			synctest.Wait()
		}},
		"a request from before a probe": {wantWarnings: 1, partition: func(f *fixture, p *process) {
			loseRequest(f, p, "a")
			time.Sleep(defaultTimeout / 2)
			loseRequest(f, p, "b")
			time.Sleep(defaultTimeout/2 + time.Millisecond)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 1, func(f *fixture) {
				f.admitAll()
				p := f.process(redlock.Config{})
				f.warmUp(&p.user)
				p.cut(0)
				scene.partition(f, p)
				p.heal(0)
				time.Sleep(time.Second)
				if scene.wantWarnings > 0 {
					time.Sleep(defaultTimeout) // only the probe has been answered
				}
				f.wantLocksFor(p, 4*defaultTimeout) // the timeout of a health check
				if n := strings.Count(p.log.String(), "node is failing"); n != scene.wantWarnings {
					f.Errorf("got %d warnings, want %d:\n%s", n, scene.wantWarnings, p.log)
				}
			})
		})
	}
}

// wantLocksFor fails the test unless the process can take a free lock every 100 ms for d.
func (f *fixture) wantLocksFor(p *process, d time.Duration) {
	f.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		f.warmUp(&p.user)
		synctest.Sleep(100 * time.Millisecond) // a timeout that is due now comes first
	}
}
