package redlock_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
)

// One test per step of the published algorithm, "Distributed Locks with Redis"
// (https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/), in its order. The
// quotations are shortened. Tests of this library's additions follow the step that they extend.

const specTTL = redlock.DefaultTTL

// specDrift is "minus some milliseconds in order to compensate for clock drift between processes".
var specDrift = vote.Drift(specTTL, 0.16)

// "SET resource_name my_random_value NX PX 30000": a key with a value and an expiry, set only if it
// does not exist.
func TestSpecSingleInstanceAcquire(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{Identity: "a"}), f.User(redlock.Config{Identity: "b"})
		f.MustLock(a, "k")
		value := f.KeysOf("k")[0]
		if vote.Identity(value) != "a" || f.Nodes[0].TTL("k") != specTTL {
			t.Errorf("key %q for %v, want a's for %v", value, f.Nodes[0].TTL("k"), specTTL)
		}
		f.WantErr(f.TryLock(b, "k"), redlock.ErrHeld)
		if got := f.KeysOf("k")[0]; got != value || f.Nodes[0].TTL("k") != specTTL {
			t.Errorf("after the other client's try: key %q for %v, want it unchanged", got,
				f.Nodes[0].TTL("k"))
		}
	})
}

// "Remove the key only if it exists and the value stored at the key is exactly the one I expect":
// "a client may acquire the lock, get blocked performing some operation for longer than the lock
// validity time, and later remove the lock, that was already acquired by some other client".
func TestSpecSingleInstanceReleaseOfAnotherClientsKey(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{Identity: "a"}), f.User(redlock.Config{Identity: "b"})
		l := f.MustLock(a, "k", redlock.WithoutRenewal())
		a.Cut(0)
		time.Sleep(specTTL + time.Second)
		other := f.MustLock(b, "k")
		a.Heal(0)
		time.Sleep(specTTL/4 + time.Second) // the requests that were lost have timed out
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld)
		f.WantKeys("k", 1)
		f.WantHeld(other)
	})
}

// "1. It gets the current time": the validity counts from before the first byte was sent.
func TestSpecStep1ValidityCountsFromTheStart(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		f.WarmUp(a)
		fixture.DelayReplies(90*time.Millisecond, f.Nodes...)
		began := time.Now()
		l, err := a.TryLock(f.Context(), "k", redlock.WithoutRenewal())
		f.WantErr(err)
		if took := time.Since(began); took != 90*time.Millisecond {
			t.Fatalf("the round took %v, want 90ms", took)
		}
		if got, want := l.Remaining(), specTTL-90*time.Millisecond-specDrift; got != want {
			t.Errorf("validity %v, want TTL - elapsed - drift, %v", got, want)
		}
		if got, want := l.Until(), began.Add(specTTL-specDrift); !got.Equal(want) {
			t.Errorf("until %v, want %v", got, want)
		}
		time.Sleep(time.Second)
		began = time.Now()
		f.WantErr(l.Extend(f.Context()))
		if got, want := l.Until(), began.Add(specTTL-specDrift); !got.Equal(want) {
			t.Errorf("extended until %v, want %v: an extension, too, counts from its start", got, want)
		}
	})
}

// "2. It tries to acquire the lock in all the N instances, using the same key name and random value
// in all the instances." And a later acquisition uses another value.
func TestSpecStep2SameValueOnAllNodes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		first := f.MustLock(a, "k")
		values := f.KeysOf("k")
		if len(slices.Compact(slices.Clone(values))) != 1 || values[0] == "" {
			t.Errorf("values %q, want the same on all nodes", values)
		}
		f.WantErr(first.Unlock(f.Context()))
		synctest.Wait()
		f.MustLock(a, "k")
		if again := f.KeysOf("k"); again[0] == values[0] {
			t.Errorf("two acquisitions with one value, %q", again[0])
		}
	})
}

// "The client uses a timeout which is small compared to the total lock auto-release time ... if an
// instance is not available, we should try to talk with the next instance ASAP." This library asks
// all nodes at once, so it never waits for an unavailable node.
//
// leandromoreira/redlock-rb #60, #129; mike-marcacci/node-redlock 262; redisson/redisson 1636;
// go-redsync/redsync #140: with a minority down, acquire failed or became slow, and unlock waited
// for the dead nodes.
func TestSpecStep2UnavailableNodesCostNothing(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		f.WarmUp(a)
		a.Cut(1, 3)
		began := time.Now()
		l := f.MustLock(a, "k")
		f.WantTook(began, 0, 0)
		f.WantErr(l.Unlock(f.Context()))
		f.WantTook(began, 0, 0)
	})
}

// "3. If and only if the client was able to acquire the lock in the majority of the instances (at
// least 3) ... the lock is considered to be acquired."
func TestSpecStep3MajorityOfAllNodes(t *testing.T) {
	t.Parallel()
	for n := 1; n <= 7; n++ {
		for up := range n + 1 {
			t.Run(fmt.Sprintf("nodes=%d/up=%d", n, up), func(t *testing.T) {
				t.Parallel()
				fixture.InBubble(t, n, func(f *fixture.Fake) {
					a := f.User(redlock.Config{})
					for _, node := range f.Nodes[up:] {
						node.Faults().Down(true)
					}
					l, err := a.TryLock(f.Context(), "k")
					if 2*up <= n {
						f.WantErr(err, redlock.ErrNoQuorum)
						return
					}
					f.WantErr(err)
					f.WantHeld(l)
				})
			})
		}
	}
}

// "... and the total time elapsed to acquire the lock is less than lock validity time": a round
// that took longer, because the machine was suspended meanwhile, is a failure.
func TestSpecStep3RoundLongerThanValidity(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{DisableRestartGuard: true})
		f.WarmUp(a)
		fixture.DelayReplies(50*time.Millisecond, f.Nodes...)
		time.AfterFunc(25*time.Millisecond, func() { a.Clock.StepWall(specTTL) })
		f.WantErr(f.TryLock(a, "k"), redlock.ErrNoQuorum)
		time.Sleep(time.Second)
		f.WantKeys("k", 0)
	})
}

// "4. If the lock was acquired, its validity time is considered to be the initial validity time
// minus the time elapsed."
//
// SPSCommerce/redlock-py #3: a sign error added the drift allowance to the validity.
func TestSpecStep4ValidityShrinks(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		l := f.MustLock(u, "k", redlock.WithoutRenewal())
		u.Cut(0, 1, 2) // or the nodes would confirm the rest of the TTL
		for elapsed := time.Duration(0); elapsed < specTTL-specDrift; elapsed += time.Second {
			if got, want := l.Remaining(), specTTL-specDrift-elapsed; got != want {
				t.Fatalf("after %v: %v remaining, want %v", elapsed, got, want)
			}
			f.WantHeld(l)
			time.Sleep(time.Second)
		}
		f.WantLost(l)
	})
}

// "5. If the client failed to acquire the lock for some reason, it will try to unlock all the
// instances (even the instances it believed it was not able to lock)."
func TestSpecStep5FailureUnlocksAllNodes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{NodeTimeout: fixture.ShortTimeout})
		f.WarmUp(a)
		for _, n := range f.Nodes[:3] { // they lock, and their replies are lost
			n.Faults().LoseReplies(fakenode.Next(1))
		}
		ctx := f.WithTimeout(50 * time.Millisecond)
		_, err := a.TryLock(ctx, "k")
		f.WantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
		synctest.Wait()
		f.WantKeys("k", 3)
		time.Sleep(2 * time.Second)
		f.WantKeys("k", 0)
	})
}

// The same applies if another client has the majority, and this client got a minority.
func TestSpecStep5RefusalUnlocksTheRest(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{Identity: "a"}), f.User(redlock.Config{Identity: "b"})
		f.WarmUp(a)
		f.WarmUp(b)
		a.Cut(3, 4)
		f.MustLock(a, "k")
		fixture.DelayReplies(50*time.Millisecond, f.Nodes[3:]...)
		f.WantErr(f.TryLock(b, "k"), redlock.ErrHeld)
		time.Sleep(time.Second)
		for i, value := range f.KeysOf("k") {
			if value != "" && vote.Identity(value) != "a" {
				t.Errorf("node %d: %q is left behind, and b has no lock", i, value)
			}
		}
	})
}

// "Retry on failure: when a client is unable to acquire the lock, it should try again after a
// random delay in order to try to desynchronize multiple clients trying to acquire the lock for the
// same resource at the same time (this may result in a split brain condition where nobody wins)."
// In this library one client wins, without a random delay.
func TestSpecRetrySplitVotesFindAWinner(t *testing.T) {
	t.Parallel()
	for _, contenders := range []int{2, 3, 5, 10} {
		t.Run(fmt.Sprintf("contenders=%d", contenders), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				for i, n := range f.Nodes {
					n.Faults().DelayRequests(fakenode.Jitter(uint64(i), 0, 2*time.Millisecond))
					n.Faults().DelayReplies(fakenode.Jitter(uint64(i)+9, 0, 2*time.Millisecond))
				}
				var users []*fixture.User
				for range contenders {
					users = append(users, f.User(redlock.Config{}))
					f.WarmUp(users[len(users)-1])
				}
				for election := range 20 {
					name := fmt.Sprint("k", election)
					var mu sync.Mutex
					winners := 0
					var all sync.WaitGroup
					for _, u := range users {
						all.Go(func() {
							if _, err := u.TryLock(f.Context(), name); err == nil {
								mu.Lock()
								defer mu.Unlock()
								winners++
							}
						})
					}
					all.Wait()
					if winners != 1 {
						t.Errorf("election %d: %d winners of %d, want 1", election, winners, contenders)
					}
				}
			})
		})
	}
}

// A contender that has yielded tries again, because the contender that it yielded to may never win.
func TestSpecRetryAfterAYield(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		f.WarmUp(a)
		// Two higher-ranked contenders hold one node each, and then release it.
		f.Nodes[0].Set("k", "ql1:x/!", time.Minute)
		f.Nodes[1].Set("k", "ql1:y/!!", time.Minute)
		time.AfterFunc(time.Millisecond, func() {
			f.Nodes[0].Delete("k")
			f.Nodes[1].Delete("k")
		})
		l, err := a.TryLock(f.Context(), "k")
		f.WantErr(err)
		f.WantHeld(l)
		f.WantErr(l.Unlock(f.Context()))
	})
}

// One lost reply must not make all contenders yield. A contender therefore asks a silent node once
// more before it yields.
func TestSpecRetryAsksSilentNodesBeforeYielding(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a := f.User(redlock.Config{NodeTimeout: fixture.ShortTimeout})
		f.WarmUp(a)
		f.Nodes[0].Set("k", "ql1:x/!", time.Minute) // ranks higher
		f.Nodes[2].Faults().LoseReplies(fakenode.Next(1))
		before := f.KeysOf("k")[1]
		_, err := a.TryLock(f.Context(), "k")
		f.WantErr(err)
		if n := f.Nodes[1].Count("acquire"); before != "" || n != 2 { // one is from warmUp
			t.Errorf("%d acquires, want only one bid", n)
		}
	})
}

// If all bids end in split votes, the error says so. It is not ErrHeld, because the lock may
// have no holder.
func TestSpecRetryIsBounded(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		f.WarmUp(a)
		f.Nodes[0].Set("k", "ql1:x/!", time.Minute)
		f.Nodes[1].Set("k", "ql1:y/!!", time.Minute)
		began := time.Now()
		err := f.TryLock(a, "k")
		f.WantErr(err, redlock.ErrNoQuorum)
		f.WantTook(began, time.Millisecond, 2*redlock.DefaultMinorityWait)
		if text := err.Error(); strings.Contains(text, "held by") ||
			!strings.Contains(text, "; found a key of x (expires in 1m0s") {
			f.Errorf("got %q, want it to name x's key without calling the lock held", text)
		}
	})
}

// A late message of an earlier bid must not delete a vote that a later bid has counted.
// Every bid therefore has its own owner token.
func TestSpecRetryUsesAFreshValue(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		f.WarmUp(a)
		seen := make(map[string]bool)
		f.Nodes[2].OnExecuted(func(e fakenode.Executed) {
			if e.Script == "acquire" && e.Args[0] == "k" {
				seen[e.Args[3]] = true
			}
		})
		f.Nodes[0].Set("k", "ql1:x/!", time.Minute)
		f.Nodes[1].Set("k", "ql1:y/!!", time.Minute)
		f.WantErr(f.TryLock(a, "k"), redlock.ErrNoQuorum)
		synctest.Wait()
		if len(seen) != 3 {
			t.Errorf("three bids used %d values, want 3", len(seen))
		}
	})
}

// "Releasing the lock is simple, and can be performed whether or not the client believes it was
// able to successfully lock a given instance."
func TestSpecReleaseOnAllNodes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{NodeTimeout: fixture.ShortTimeout})
		f.WarmUp(a)
		for _, n := range f.Nodes[3:] {
			n.Faults().LoseReplies(fakenode.Next(1)) // they set the key, but the reply is lost
		}
		l := f.MustLock(a, "k")
		f.WantKeys("k", 5)
		time.Sleep(time.Second)
		f.WantErr(l.Unlock(f.Context()))
		synctest.Wait()
		f.WantKeys("k", 0)
	})
}

// A release that does not reach a node is retried until the key is deleted or has expired.
func TestSpecReleaseIsRepeated(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{NodeTimeout: fixture.ShortTimeout})
		l := f.MustLock(a, "k")
		a.Cut(0, 1)
		f.WantErr(l.Unlock(f.Context()))
		time.Sleep(time.Second)
		f.WantKeys("k", 2)
		a.Heal(0, 1)
		time.Sleep(time.Second)
		f.WantKeys("k", 0)
	})
}

// No request in flight, not even a repair, may bring the key back after the release.
func TestSpecNoRequestUndoesARelease(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		l := f.MustLock(a, "k")
		f.Nodes[2].Delete("k")
		fixture.DelayReplies(50*time.Millisecond, f.Nodes[1])
		extended := make(chan error, 1)
		go func() { extended <- l.Extend(f.Context()) }()
		synctest.Wait() // two have answered; the repair follows the last answer
		f.WantErr(l.Unlock(f.Context()))
		<-extended
		time.Sleep(time.Second)
		f.WantKeys("k", 0)
	})
}

// "The key is set at different times, so the keys will also expire at different times. But if the
// first key was set at worst at time T1 and the last at worst at time T2, we are sure that the
// first key to expire in the set will exist for at least MIN_VALIDITY=TTL-(T2-T1)-CLOCK_DRIFT."
func TestSpecSafetyKeysOutliveTheValidity(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		f.WarmUp(a)
		for i, n := range f.Nodes {
			n.Faults().DelayRequests(fakenode.Fixed(time.Duration(i) * 20 * time.Millisecond))
			n.Drift(0.15 * float64(i%3-1))
		}
		l := f.MustLock(a, "k", redlock.WithoutRenewal())
		time.Sleep(time.Second)
		a.Cut(0, 1, 2, 3, 4)
		time.Sleep(l.Remaining() - time.Millisecond)
		f.WantHeld(l)
		keys := 0
		for _, value := range f.KeysOf("k") {
			if value != "" {
				keys++
			}
		}
		if keys < 3 {
			t.Errorf("a valid lock has %d keys, want a majority", keys)
		}
		time.Sleep(time.Millisecond)
		f.WantLost(l)
	})
}

// "During the time that the majority of keys are set, another client will not be able to acquire
// the lock."
func TestSpecSafetyNoSecondHolder(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		a.Cut(3, 4)
		l := f.MustLock(a, "k", redlock.WithoutRenewal())
		for l.Remaining() > 0 {
			if err := f.TryLock(b, "k"); err == nil {
				t.Fatalf("a second holder, and the first has %v", l.Remaining())
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// "Liveness: 1. The auto release of the lock (since keys expire): eventually keys are available
// again to be locked."
func TestSpecLivenessKeysExpire(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		f.MustLock(a, "k")
		a.Cut(0, 1, 2) // to the nodes, this is a crash
		began := time.Now()
		l, err := b.Lock(f.WithTimeout(time.Minute), "k")
		f.WantErr(err)
		f.WantTook(began, specTTL-specDrift, specTTL+100*time.Millisecond)
		f.WantErr(l.Unlock(f.Context()))
	})
}

// "2. Clients, usually, will cooperate removing the locks when the lock was not acquired, or when
// the lock was acquired and the work terminated, making it likely that we don't have to wait for
// keys to expire."
func TestSpecLivenessReleaseWakes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		held := f.MustLock(a, "k")
		time.AfterFunc(time.Second, func() { _ = held.Unlock(context.Background()) })
		began := time.Now()
		l, err := b.Lock(f.WithTimeout(time.Minute), "k")
		f.WantErr(err)
		f.WantTook(began, time.Second, time.Second+50*time.Millisecond)
		f.WantErr(l.Unlock(f.Context()))
	})
}

// "Performance, crash recovery and fsync": "an instance that restarted without its data makes it
// possible for another client to acquire a lock that is held ... delayed restarts: we just need to
// make an instance, after a crash, unavailable for at least a bit more than the max TTL we use."
func TestSpecDelayedRestarts(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		f.WarmUp(b)
		a.Cut(2) // a has the lock on the first two only
		l := f.MustLock(a, "k", redlock.WithoutRenewal())
		a.Cut(0, 1)
		f.Nodes[1].RestartEmpty()
		lostAt := time.Now()
		for f.TryLock(b, "k") != nil {
			if time.Since(lostAt) > specTTL+time.Second {
				t.Fatal("the node that lost its data is quarantined for more than MaxTTL")
			}
			time.Sleep(50 * time.Millisecond)
		}
		if since := time.Since(lostAt); since < specTTL || l.Remaining() > 0 {
			t.Errorf("b has the lock %v after a node lost its data, and a's is valid for another %v",
				since, l.Remaining())
		}
	})
}

// "Making the algorithm more reliable: extending the lock": "the client may extend the lock by
// sending a Lua script to all the instances that extends the TTL of the key if the key exists and
// its value is still the random value the client assigned".
func TestSpecExtend(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		l := f.MustLock(f.User(redlock.Config{}), "k", redlock.WithoutRenewal())
		time.Sleep(5 * time.Second)
		f.WantErr(l.Extend(f.Context()))
		synctest.Wait()
		if got, want := l.Remaining(), specTTL-specDrift; got != want {
			t.Errorf("%v remaining, want %v", got, want)
		}
		for i, n := range f.Nodes {
			if left := n.TTL("k"); left != specTTL {
				t.Errorf("node %d: the key lives for %v, want %v", i, left, specTTL)
			}
		}
	})
}

// "The client should only consider the lock re-acquired if it was able to extend the lock into the
// majority of instances, and within the validity time."
func TestSpecExtendNeedsAMajority(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		l := f.MustLock(a, "k", redlock.WithoutRenewal())
		time.Sleep(time.Second)
		a.Cut(0, 1, 2)
		until := l.Until()
		f.WantErr(l.Extend(f.Context()), redlock.ErrNoQuorum)
		if !l.Until().Equal(until) {
			t.Errorf("until %v, want it unchanged, %v", l.Until(), until)
		}
		f.WantHeld(l)
	})
}

// leandromoreira/redlock-rb #36: a lock that had expired could be extended. go-redsync/redsync #72:
// a check succeeded although the lock expired while it waited for a node; #144, #158: an extend
// after the expiry said "already taken".
func TestSpecExtendWithinTheValidity(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{DriftFactor: 0.01}) // so that Until is final
		l := f.MustLock(a, "k", redlock.WithoutRenewal())
		time.Sleep(l.Remaining() - 50*time.Millisecond)
		fixture.DelayReplies(75*time.Millisecond, f.Nodes...) // every node says yes, too late
		f.WantErr(l.Extend(f.Context()), redlock.ErrLost)
		f.WantLost(l)
		f.WantErr(l.Extend(f.Context()), redlock.ErrLost)
		time.Sleep(time.Second)
		f.WantKeys("k", 0)
	})
}

// Only nodes that still have the key count. The others are repaired, and count in later rounds.
//
// go-redsync/redsync #186: a lock taken on a bare majority was lost when one more node failed.
func TestSpecExtendDoesNotCountRepairedKeys(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		l := f.MustLock(f.User(redlock.Config{}), "k", redlock.WithoutRenewal())
		for _, n := range f.Nodes[:2] {
			n.Delete("k")
		}
		f.WantErr(l.Extend(f.Context()))
		synctest.Wait()
		f.WantKeys("k", 5)
		for _, n := range f.Nodes[:3] {
			n.Delete("k")
		}
		f.WantErr(l.Extend(f.Context()), redlock.ErrLost)
		f.WantLost(l)
	})
}

// "The lock can be extended by clients that hold it as long as they want" - unless it was bounded.
func TestSpecExtendIsLimited(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		l := f.MustLock(a, "k", redlock.WithMaxHold(30*time.Second))
		began := time.Now()
		<-l.Lost()
		f.WantTook(began, 29*time.Second, 30*time.Second)
		f.WantLost(l)
		if _, err := b.Lock(f.WithTimeout(time.Minute), "k"); err != nil {
			t.Errorf("the next holder: %v", err)
		}
		f.WantTook(began, 29*time.Second, 31*time.Second)
	})
}

// Kleppmann's critique of the specification asks for increasing tokens, so that a resource can
// reject a former holder ("How to do distributed locking", 2016).
func TestSpecFencingTokensGrow(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		a.Clock.StepWall(time.Hour) // a proposes large tokens, which b must then exceed
		var last uint64
		for i := range 20 {
			u := a
			if i%2 == 1 {
				u = b
			}
			l := f.MustLock(u, "k")
			if l.Token() <= last {
				t.Fatalf("holder %d has token %d, the one before had %d", i, l.Token(), last)
			}
			last = l.Token()
			f.WantErr(l.Unlock(f.Context()))
			synctest.Wait()
		}
	})
}
