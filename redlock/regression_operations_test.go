package redlock_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Regression tests for bugs that users of comparable libraries have reported. These reports are
// about lock names, and about node failures that can be simulated without a real server.

// redis/go-redis #790; envoyproxy/ratelimit 1191: connections to a demoted node returned READONLY
// until the process was restarted.
func TestCaseDemotedNodes(t *testing.T) {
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

// mike-marcacci/node-redlock #294, #61; leandromoreira/redlock-rb 63; samcook/RedLock.net 91, 107: if
// members of one Redis Cluster were used as independent nodes, the error was only "no quorum".
func TestCaseMembersOfAClusterAreNamedAsSuch(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"MOVED 3999 10.0.0.2:6381", "ASK 3999 10.0.0.2:6381",
		"CLUSTERDOWN The cluster is down", "CROSSSLOT Keys in request don't hash to the same slot"} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				u := f.user(redlock.Config{})
				for _, n := range f.nodes {
					n.Refuse(text)
				}
				err := f.tryLock(u, "k")
				f.wantErr(err, redlock.ErrNoQuorum)
				for _, node := range f.roundError(err).Errs {
					if !strings.Contains(node.Error(), "Redis Cluster") ||
						!strings.Contains(node.Error(), node.Node) {
						t.Errorf("got %v, want it to say what is wrong, with the address", node)
					}
				}
				f.wantKeys("k", 0)
			})
		})
	}
	t.Run("the same server twice", func(t *testing.T) {
		t.Parallel()
		_, err := redlock.New(redlock.Config{Addrs: []string{"localhost:6379", "b:1", "127.0.0.1:6379"}})
		wantErr(t, err, redlock.ErrInvalid)
		if !strings.Contains(fmt.Sprint(err), "Addrs[0] and Addrs[2]") {
			t.Errorf("got %v, want both indexes named", err)
		}
	})
}

// redis/go-redis #1737, #3289: after a restart all retries were spent on dead connections; after a
// long outage only "pool timeout" came back.
func TestCaseRestartsAndOutages(t *testing.T) {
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

// go-co-op/gocron #472, #710 (the parts about names): different names are different locks, and a
// prefix separates two applications.
func TestCaseNamesAndPrefixesKeepLocksApart(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		one, two := f.user(redlock.Config{Prefix: "one:"}), f.user(redlock.Config{Prefix: "two:"})
		none := f.user(redlock.Config{})
		f.mustLock(one, "job")
		f.mustLock(two, "job")
		f.mustLock(none, "job")
		f.wantErr(f.tryLock(none, "one:job"), redlock.ErrHeld)
		f.wantErr(f.tryLock(f.user(redlock.Config{Prefix: "one:"}), "job"), redlock.ErrHeld)
		for _, key := range []string{"one:job", "two:job", "job"} {
			if _, there := f.nodes[0].Get(key); !there {
				t.Errorf("no key %q", key)
			}
		}
	})
}
