package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// resumeTime is how long after the last client with the earlier list the later list grants locks.
const resumeTime = 42 * time.Second

// unsafePairs are an earlier and a later list.
var unsafePairs = [][2]string{{"A", "ABC"}, {"ABC", "A"}, {"ABC", "ABD"}, {"ABC", "ADE"}}

// cutPod partitions the client from the given nodes, or ends that.
func cutPod(u *fixture.ListUser, nodes string, on bool) {
	for _, r := range nodes {
		u.Links[r].Faults().Partition(on)
	}
}

// tryFree takes and releases a lock that no other client wants.
func tryFree(f *fixture.Fake, u *fixture.ListUser) error {
	l, err := u.TryLock(f.Context(), "free for "+u.Name)
	if err == nil {
		return l.Unlock(f.Context())
	}
	return err
}

func wantGrant(f *fixture.Fake, u *fixture.ListUser) {
	f.Helper()
	if err := tryFree(f, u); err != nil {
		f.Fatalf("%s: got %v, want a lock", u.Name, err)
	}
}

func wantRefusal(f *fixture.Fake, u *fixture.ListUser) {
	f.Helper()
	if err := tryFree(f, u); !errors.Is(err, fault.OtherList) {
		f.Fatalf("%s: got %v, want the refusal of its list", u.Name, err)
	}
}

// during calls check every half second.
func during(d time.Duration, check func()) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second / 2) {
		check()
	}
}

func TestOnlyTheEarlierOfTwoUnsafeListsGrantsLocks(t *testing.T) {
	t.Parallel()
	for _, lists := range unsafePairs {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			fleet := f.Pod("fleet", lists[0])
			time.Sleep(35 * time.Second)
			later := f.Pod("later", lists[1])
			err := tryFree(f, later)
			f.WantErr(err, redlock.ErrNoQuorum)
			synctest.Wait()
			want := []string{string(fault.OtherList), fault.OtherList.Remedy(), "fleet"}
			for _, r := range lists[0] + lists[1] {
				want = append(want, fixture.ListAddr("redis", r))
			}
			for where, text := range map[string]string{"error": fmt.Sprint(err),
				"log": later.Log.String(), "status": fmt.Sprint(later.Nodes(f.Context())[0].Err)} {
				for _, part := range want {
					if !strings.Contains(text, part) {
						f.Errorf("%v: the %s lacks %q:\n%s", lists, where, part, text)
					}
				}
			}
			f.WantKeys("free for later", 0)
			during(time.Minute, func() { wantGrant(f, fleet); wantRefusal(f, later) })

			fleet.Close()
			_, err = later.Lock(f.WithTimeout(resumeTime), "k")
			if f.WantErr(err); !strings.Contains(later.Log.String(), "no longer waits for another") {
				f.Errorf("%v: the log lacks the end of the wait:\n%s", lists, later.Log.String())
			}
		})
	}
}

func TestTheFirstCallNamesTheListBeforeAQuarantine(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.Pod("fleet", "A")
		time.Sleep(time.Minute)
		f.Letter('A').Faults().DelayReplies(fakenode.Fixed(5 * time.Millisecond))
		wantRefusal(f, f.Pod("later", "ABC"))
	})
}

// D and E alone could grant the lock.
func TestTheFirstLockWaitsForASlowerSharedNode(t *testing.T) {
	t.Parallel()
	for _, trip := range []time.Duration{10, 40, 100} {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			f.Pod("fleet", "ABC")
			time.Sleep(35 * time.Second)
			fixture.DelayReplies(trip*time.Millisecond, f.Letter('A'))
			wantRefusal(f, f.Pod("later", "ADE"))
			f.Letter('E').Pause()
			wantRefusal(f, f.Pod("beside a silent node", "ACDE"))
		})
	}
}

// With the short TTL, each read waits for the whole NodeTimeout.
func TestALoneClientGetsItsFirstLockBesideASilentNode(t *testing.T) {
	t.Parallel()
	for ttl, want := range map[time.Duration]time.Duration{
		redlock.DefaultTTL: 2 * redlock.DefaultMinorityWait,
		time.Second:        time.Second / 4,
	} {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			f.Letter('C').Pause()
			began := time.Now()
			lone := f.Pod("lone", "ABC", func(cfg *redlock.Config) { cfg.TTL = ttl })
			time.Sleep(time.Millisecond) // or the bid would show first that C is silent
			wantGrant(f, lone)
			f.WantTook(began, want, want)
		})
	}
}

func TestOfListsThatStartTogetherExactlyOneGrantsLocks(t *testing.T) {
	t.Parallel()
	for round := range long.Size(60, len(unsafePairs)) {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			lists := unsafePairs[round%len(unsafePairs)]
			var calls atomic.Int64
			for _, n := range f.Nodes {
				n.Faults().DelayRequests(func() time.Duration { // spread over 0 to 3 ms
					return time.Duration(calls.Add(1)*int64(round)*769%3000) * time.Microsecond
				})
			}
			var grants [2]atomic.Int64
			var all sync.WaitGroup
			for i := range 6 {
				all.Go(func() {
					u := f.Pod(fmt.Sprint("pod ", i), lists[i%2])
					for range 2 {
						if tryFree(f, u) == nil {
							grants[i%2].Add(1)
						}
						time.Sleep(time.Minute)
					}
				})
			}
			all.Wait()
			if a, b := grants[0].Load(), grants[1].Load(); a+b != 6 || a*b != 0 {
				f.Errorf("round %d: %v got %d and %d locks, want 6 for one list", round, lists, a, b)
			}
		})
	}
}

// The lists cannot see each other while A is down.
func TestALaterListLosesItsLocksWhenItMeetsAnEarlierOne(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		f.Letter('A').Faults().Down(true)
		fleet := f.Pod("fleet", "ABC")
		time.Sleep(3 * time.Second)
		later := f.Pod("later", "ADE")
		kept := f.MustLock(&fixture.User{Client: fleet.Client}, "kept")
		lost := f.MustLock(&fixture.User{Client: later.Client}, "lost")
		time.Sleep(time.Minute)
		f.Letter('A').Faults().Down(false)
		during(25*time.Second, func() { wantGrant(f, fleet) })
		wantRefusal(f, later)
		if kept.Context().Err() != nil || lost.Context().Err() == nil {
			f.Errorf("got %v and %v, want only the later list's lock to end",
				context.Cause(kept.Context()), context.Cause(lost.Context()))
		}
	})
}

func TestALaterListResumesNoHandle(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		fleet := f.Pod("fleet", "ABC")
		time.Sleep(time.Minute)
		handle, err := f.MustLock(&fixture.User{Client: fleet.Client}, "k").Detach()
		f.WantErr(err)
		fixture.DelayReplies(10*time.Millisecond,
			f.Nodes...) // or the first check may end before Resume
		later := f.Pod("later", "ABD")
		for range 2 { // during its first check, and after it
			if _, err := later.Resume(f.Context(), handle); !errors.Is(err, fault.OtherList) {
				f.Fatalf("got %v, want the refusal of the list", err)
			}
		}
		synctest.Sleep(time.Second) // the refused swap is undone
		_, err = f.Pod("worker", "CBA").Resume(f.Context(), handle)
		f.WantErr(err)
	})
}

// The later list has no record of what ran under the earlier one, nor of its longer locks.
func TestALaterListBeginsWithAQuarantine(t *testing.T) {
	t.Parallel()
	for _, replaced := range []bool{false, true} {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			fleet := f.Pod("fleet", "ABC")
			time.Sleep(time.Minute)
			later := f.Pod("later", "A")
			time.Sleep(time.Minute + time.Second)
			fleet.Close()
			closed := time.Now()
			if replaced { // the next client starts when the wait is just over
				time.Sleep(15 * time.Second)
				later.Close()
				time.Sleep(16 * time.Second)
				later = f.Pod("next", "A")
			}
			time.Sleep(resumeTime)
			wantGrant(f, later)
			if from := later.Nodes(f.Context())[0].VotesFrom; from.Before(closed) {
				f.Errorf("A votes from %v, want a quarantine after %v", from, closed)
			}
		})
	}
}

func TestALaterListKeepsWaitingWhenTheSharedNodeRestarts(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		fleet := f.Pod("fleet", "ABC")
		time.Sleep(time.Minute)
		later := f.Pod("later", "ADE")
		time.Sleep(25 * time.Second)
		f.Letter('A').RestartEmpty()
		during(time.Minute, func() {
			next := f.Pod("next", "ADE")
			wantRefusal(f, next)
			next.Close()
			wantRefusal(f, later)
			wantGrant(f, fleet)
		})
	})
}

func TestALaterListResumesWhileAllSharedNodesAreDown(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		fleet := f.Pod("fleet", "ABC")
		time.Sleep(time.Minute)
		later := f.Pod("later", "ADE")
		time.Sleep(25 * time.Second)
		fleet.Close()
		f.Letter('A').Faults().Down(true)
		during(15*time.Second, func() { wantRefusal(f, later) })
		time.Sleep(resumeTime - 15*time.Second)
		wantGrant(f, later)
	})
}

// The service stops at each point of the time between two checks.
func TestAStrayProgramDoesNotComeFirstInAShortStop(t *testing.T) {
	t.Parallel()
	for ran := 40 * time.Second; ran < time.Minute; ran += 4900 * time.Millisecond {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			service := f.Pod("service", "ABC")
			time.Sleep(ran)
			service.Close()
			time.Sleep(19 * time.Second)
			wantRefusal(f, f.Pod("stray", "A"))
			wantGrant(f, f.Pod("next", "ABC"))
		})
	}
}

// While C is down, the wrong list is safe, and its pod resumes.
func TestAWrongPodNeverStopsTheFleet(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		replica := f.Pod("replica", "ABC")
		time.Sleep(2 * time.Second)
		wrong, c := f.Pod("wrong", "ABD"), f.Letter('C')
		for _, fault := range []func(){
			c.RestartEmpty, func() { c.Faults().Down(true) }, func() { c.Faults().Down(false) },
			f.Letter('A').Flush, f.Letter('D').RestartEmpty,
		} {
			fault()
			for range 10 {
				during(5*time.Second, func() { wantGrant(f, replica) })
				replica.Close()
				replica = f.Pod("replica", "ABC")
			}
		}
		wantRefusal(f, wrong)
	})
}

// The old replica loses all nodes, or keeps C, which the fleet then replaces.
func TestAReplicaThatWasCutOffDuringAChangeDoesNotStopTheFleet(t *testing.T) {
	t.Parallel()
	for _, lost := range []string{"ABC", "AB"} {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			old := f.Pod("old", "ABC")
			time.Sleep(time.Minute)
			cutPod(old, lost, true)
			time.Sleep(time.Minute)
			fleet := f.Pod("fleet", "ABD")
			time.Sleep(time.Minute)
			cutPod(old, lost, false)
			during(35*time.Second, func() { wantGrant(f, fleet) })
			wantRefusal(f, old)
		})
	}
}

// The fleet reaches only A for a while, so the wrong pod resumes.
func TestAFleetWithoutAMajorityKeepsItsRankOnASharedNode(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		fleet := f.Pod("fleet", "ABC")
		time.Sleep(time.Minute)
		wrong := f.Pod("wrong", "ADE")
		cutPod(fleet, "BC", true)
		time.Sleep(time.Minute)
		cutPod(fleet, "BC", false)
		time.Sleep(time.Second)
		during(35*time.Second, func() { wantGrant(f, fleet) })
		wantRefusal(f, wrong)
	})
}

// Only the wrong pod reaches A for a while, so it resumes.
func TestAFleetThatKeepsItsMajorityKeepsItsRank(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		fleet := f.Pod("fleet", "ABC")
		time.Sleep(2 * time.Second)
		wrong := f.Pod("wrong", "ADE")
		cutPod(fleet, "A", true)
		time.Sleep(time.Minute)
		cutPod(fleet, "A", false)
		during(35*time.Second, func() { wantGrant(f, fleet) })
		wantRefusal(f, wrong)
	})
}

// Each client lives for a moment, and most follow a fault at once.
func TestEqualListsAreNeverRefused(t *testing.T) {
	t.Parallel()
	for _, names := range [][2]string{{"one", "other"}, {"alias-1", "alias-2"}} {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			a, b, c := f.Nodes[0], f.Nodes[1], f.Nodes[2]
			var snapshot *fakenode.Snapshot
			for _, fault := range []func(){
				func() {}, c.RestartEmpty, b.Flush, a.Restart,
				func() { a.Delete(fixture.ListsKey); b.Delete(fixture.ListsKey) }, // as by eviction
				func() { c.Faults().Down(true) }, func() { c.RestartEmpty(); c.Faults().Down(false) },
				func() { snapshot = b.Snapshot() }, func() { b.RestartFromSnapshot(snapshot) },
				func() { a.SetFull(true) }, func() { a.SetFull(false) },
				func() { b.Refuse("NOPERM no", "lists"); c.Refuse("NOPERM no", "lists") },
			} {
				fault()
				for i := range 12 {
					u := f.Pod(names[i%2], []string{"ABC", "CAB", "BCA"}[i%3])
					wantGrant(f, u)
					u.Close()
					time.Sleep(time.Second)
				}
			}
		})
	}
}

// The measure is a client of in-memory nodes, which checks no lists. It has its own Prefix.
func TestTheFirstLockTakesNoLongerForTheLists(t *testing.T) {
	t.Parallel()
	const trip = 40 * time.Millisecond
	for _, c := range []struct{ inUse, silent bool }{{}, {inUse: true}, {inUse: true, silent: true}} {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			if c.inUse {
				f.Pod("fleet", "ABC")
				time.Sleep(time.Minute)
			}
			fixture.DelayReplies(trip, f.Nodes...)
			if c.silent {
				f.Letter('C').Pause()
			}
			began := time.Now()
			plain := &fixture.Fake{T: f.T, Nodes: f.Nodes[:3]}
			f.MustLock(plain.User(redlock.Config{Prefix: "plain:"}), "k")
			limit := time.Since(began)
			began = time.Now()
			f.MustLock(&fixture.User{Client: f.Pod("new", "CBA").Client}, "k")
			f.WantTook(began, trip, limit)
		})
	}
}

func TestANewReplicaDoesNotWaitForASilentNode(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		f.Pod("fleet", "ABC")
		time.Sleep(time.Minute)
		f.Letter('C').Pause()
		began := time.Now()
		f.MustLock(&fixture.User{Client: f.Pod("new", "CBA").Client}, "k")
		f.WantTook(began, 0, 0)
	})
}

func TestAClientThatStartsInAnOutageChecksBeforeItsFirstLock(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		f.Pod("fleet", "ABC")
		time.Sleep(time.Minute)
		f.Letter('A').Faults().Down(true)
		later := f.Pod("later", "A")
		time.Sleep(time.Second)
		f.Letter('A').Faults().Down(false)
		during(15*time.Second, func() { f.WantErr(tryFree(f, later), redlock.ErrNoQuorum) })
	})
}

// The circuit breaker of E closes before that of A, which is farther away and has the earlier list.
func TestTheFirstLockWaitsForASharedNodeThatReturnsWithAnother(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		f.Pod("fleet", "ABC")
		time.Sleep(time.Minute)
		fixture.DelayReplies(time.Millisecond,
			f.Letter('E')) // so that it does not answer before it is down
		fixture.DelayReplies(40*time.Millisecond, f.Letter('A'))
		later := f.Pod("later", "ADE")
		a, e := later.Links['A'].Faults(), later.Links['E'].Faults()
		a.Down(true)
		e.Down(true)
		time.Sleep(3 * time.Second)
		a.Down(false)
		e.Down(false)
		for range 100 {
			if tryFree(f, later) == nil {
				f.Fatal("the later list has granted a lock")
			}
			time.Sleep(10 * time.Millisecond)
		}
		wantRefusal(f, later)
	})
}

// The first read of the new client's check is lost, and the second shows the earlier list.
func TestACheckWhoseFirstReadIsLostLetsNoLockPass(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		f.Pod("fleet", "ABC")
		time.Sleep(time.Minute)
		for _, n := range f.Nodes {
			n.Faults().LoseRequests(func() bool { return true })
		}
		later := f.Pod("later", "ADE")
		time.Sleep(time.Second)
		for _, n := range f.Nodes {
			n.Faults().Clear()
		}
		time.Sleep(redlock.DefaultTTL/4 - time.Second + time.Millisecond)
		wantRefusal(f, later)
		time.Sleep(time.Minute) // the lost requests time out
	})
}

// The nodes lose a new client's first requests. Its first TryLock then has the votes, and waits for
// the check of the lists.
func TestCloseEndsAWaitForTheLists(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		for _, n := range f.Nodes {
			n.Faults().LoseRequests(func() bool { return true })
		}
		u := f.Pod("new", "ABC")
		time.Sleep(time.Millisecond)
		for _, n := range f.Nodes {
			n.Faults().Clear()
		}
		const closeAfter = 50 * time.Millisecond
		time.AfterFunc(closeAfter, func() { _ = u.Close() })
		began := time.Now()
		_, err := u.TryLock(f.Context(), "k")
		if took := time.Since(began); took != closeAfter || !errors.Is(err, redlock.ErrClosed) {
			f.Errorf("got %v after %v, want ErrClosed after %v", err, took, closeAfter)
		}
		time.Sleep(time.Minute) // the lost requests time out
	})
}

// Each deploy is rolled back once.
func TestAPlannedChangeIsNeverRefused(t *testing.T) {
	t.Parallel()
	for _, lists := range plannedChanges {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			running := f.Pod("replica 0", lists[0])
			for i, list := range []string{lists[1], lists[0], lists[1],
				strings.ToUpper(lists[1]), lists[1], strings.ToUpper(lists[1])} {
				next := f.Pod(fmt.Sprint("replica ", i+1), list)
				during(15*time.Second, func() { wantGrant(f, next); wantGrant(f, running) })
				running.Close()
				during(31*time.Second, func() { wantGrant(f, next) })
				wantSilent(f, running, next)
				running = next
			}
		})
	}
}

func TestAForgottenJoiningCanBeAddedAtOnce(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		f.Pod("fleet", "ABC")
		time.Sleep(time.Minute)
		wantRefusal(f, f.Pod("forgot", "ABD"))
		synctest.Wait()
		wantGrant(f, f.Pod("fixed", "ABd"))
	})
}

// A client of v0.17.0 records its list without a standing, as Lists does without background checks.
func releasedPod(f *fixture.Fake, name, list string) {
	var nodes []redisnode.Node
	for _, r := range list {
		nodes = append(nodes,
			&fixture.ListLink{Link: f.Letter(r).Link(), Addr: fixture.ListAddr("redis", r)})
	}
	c := fixture.OpenOn(f.T, redlock.Config{Identity: name, Logger: slog.New(slog.DiscardHandler)},
		nodes, clock.System{})
	go func() {
		for ctx := f.Context(); ctx.Err() == nil; clock.SleepUnless(ctx, 10*time.Second, nil) {
			c.Lists(ctx)
		}
	}()
}

func TestAListOfAnEarlierReleaseStopsOnlyALaterList(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		releasedPod(f, "old fleet", "ABC")
		time.Sleep(time.Minute)
		wrong := f.Pod("wrong", "ADE")
		wantRefusal(f, wrong)
		releasedPod(f, "old and wrong", "ABD")
		time.Sleep(time.Minute)
		during(time.Minute, func() {
			upgraded := f.Pod("upgraded", "ABC")
			wantGrant(f, upgraded)
			upgraded.Close()
			wantRefusal(f, wrong)
		})
	})
}

// besideASilentNode returns a new client whose check of the lists takes a NodeTimeout of 2 s. That
// is longer than the try of a lock with a TTL of a second.
func besideASilentNode(f *fixture.Fake) *fixture.ListUser {
	f.Letter('C').Pause()
	u := f.Pod("lone", "ABC", func(cfg *redlock.Config) { cfg.NodeTimeout = 2 * time.Second })
	time.Sleep(time.Millisecond) // or the bid would show first that C is silent
	return u
}

func TestAFirstTryOfAShortLockOutlastsTheCheckOfTheLists(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		began := time.Now()
		l, err := besideASilentNode(f).TryLock(f.Context(), "k", redlock.WithTTL(time.Second))
		f.WantErr(err)
		f.WantTook(began, 2*time.Second, 4*time.Second)
		if left := l.Remaining(); left < time.Second/2 {
			f.Errorf("the lock has %v left, want most of its TTL", left)
		}
	})
}

func TestAFirstTryOfAShortLockSaysWhatHasEndedItsWait(t *testing.T) {
	t.Parallel()
	for _, want := range []error{context.Canceled, redlock.ErrClosed, fault.OtherList} {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			if want == fault.OtherList {
				f.Pod("fleet", "ADE")
				time.Sleep(time.Minute)
			}
			began, wait := time.Now(), time.Second
			u := besideASilentNode(f)
			ctx, cancel := context.WithCancel(f.Context())
			defer cancel()
			switch want {
			case context.Canceled:
				time.AfterFunc(wait, cancel)
			case redlock.ErrClosed:
				time.AfterFunc(wait, func() { _ = u.Close() })
			default:
				wait = 4 * time.Second
			}
			_, err := u.TryLock(ctx, "k", redlock.WithTTL(time.Second))
			if !errors.Is(err, want) {
				f.Errorf("got %v, want %v", err, want)
			}
			f.WantTook(began, 0, wait+time.Millisecond)
			time.Sleep(time.Minute) // the requests to C time out
		})
	}
}
