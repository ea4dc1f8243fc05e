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
	"unicode"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// resumeTime is how long after the last client with the earlier list the later list grants locks.
const resumeTime = 42 * time.Second

// unsafePairs are an earlier and a later list.
var unsafePairs = [][2]string{{"A", "ABC"}, {"ABC", "A"}, {"ABC", "ABD"}, {"ABC", "ADE"}}

// onVotingNodes runs a test on five nodes that are past their quarantine.
func onVotingNodes(t *testing.T, test func(f *fixture)) {
	t.Helper()
	inBubble(t, 5, func(f *fixture) {
		for _, n := range f.nodes {
			f.admit(n, "")
		}
		test(f)
	})
}

// pod returns a client as on real servers. A lower-case node is joining. All pods have the same
// addresses, except those whose names begin with "alias". Those with "db" add a database number.
func (f *fixture) pod(name, list string, change ...func(*redlock.Config)) *listUser {
	f.Helper()
	u, host := &listUser{name: name, links: make(map[rune]*listLink)}, "redis"
	if strings.HasPrefix(name, "alias") {
		host = name
	}
	cfg := redlock.Config{Identity: name, Logger: slog.New(slog.NewTextHandler(&u.log, nil))}
	for _, change := range change {
		change(&cfg)
	}
	var nodes []redisnode.Node
	for _, r := range list {
		link := &listLink{Link: f.letter(r).Link(), addr: listAddr(host, unicode.ToUpper(r))}
		if strings.HasPrefix(name, "db") {
			link.addr += "?db=3"
		}
		if unicode.IsLower(r) {
			cfg.Joining = append(cfg.Joining, link.addr)
		}
		u.links[r], nodes = link, append(nodes, link)
	}
	u.Client = openOn(f.T, cfg, fakenode.Connected(nodes), clock.System{})
	return u
}

// cut partitions the client from the given nodes, or ends that.
func (u *listUser) cut(nodes string, on bool) {
	for _, r := range nodes {
		u.links[r].Faults().Partition(on)
	}
}

// tryFree takes and releases a lock that no other client wants.
func (f *fixture) tryFree(u *listUser) error {
	l, err := u.TryLock(f.Context(), "free for "+u.name)
	if err == nil {
		return l.Unlock(f.Context())
	}
	return err
}

func (f *fixture) wantGrant(u *listUser) {
	f.Helper()
	if err := f.tryFree(u); err != nil {
		f.Fatalf("%s: got %v, want a lock", u.name, err)
	}
}

func (f *fixture) wantRefusal(u *listUser) {
	f.Helper()
	if err := f.tryFree(u); !errors.Is(err, fault.OtherList) {
		f.Fatalf("%s: got %v, want the refusal of its list", u.name, err)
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
		onVotingNodes(t, func(f *fixture) {
			fleet := f.pod("fleet", lists[0])
			time.Sleep(35 * time.Second)
			later := f.pod("later", lists[1])
			err := f.tryFree(later)
			f.wantErr(err, redlock.ErrNoQuorum)
			synctest.Wait()
			want := []string{string(fault.OtherList), fault.OtherList.Remedy(), "fleet"}
			for _, r := range lists[0] + lists[1] {
				want = append(want, listAddr("redis", r))
			}
			for where, text := range map[string]string{"error": fmt.Sprint(err),
				"log": later.log.String(), "status": fmt.Sprint(later.Nodes(f.Context())[0].Err)} {
				for _, part := range want {
					if !strings.Contains(text, part) {
						f.Errorf("%v: the %s lacks %q:\n%s", lists, where, part, text)
					}
				}
			}
			f.wantKeys("free for later", 0)
			during(time.Minute, func() { f.wantGrant(fleet); f.wantRefusal(later) })

			fleet.Close()
			_, err = later.Lock(f.withTimeout(resumeTime), "k")
			if f.wantErr(err); !strings.Contains(later.log.String(), "no longer waits for another") {
				f.Errorf("%v: the log lacks the end of the wait:\n%s", lists, later.log.String())
			}
		})
	}
}

func TestTheFirstCallNamesTheListBeforeAQuarantine(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.pod("fleet", "A")
		time.Sleep(time.Minute)
		f.letter('A').Faults().DelayReplies(fakenode.Fixed(5 * time.Millisecond))
		f.wantRefusal(f.pod("later", "ABC"))
	})
}

// D and E alone could grant the lock.
func TestTheFirstLockWaitsForASlowerSharedNode(t *testing.T) {
	t.Parallel()
	for _, trip := range []time.Duration{10, 40, 100} {
		onVotingNodes(t, func(f *fixture) {
			f.pod("fleet", "ABC")
			time.Sleep(35 * time.Second)
			delayReplies(trip*time.Millisecond, f.letter('A'))
			f.wantRefusal(f.pod("later", "ADE"))
			f.letter('E').Pause()
			f.wantRefusal(f.pod("beside a silent node", "ACDE"))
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
		onVotingNodes(t, func(f *fixture) {
			f.letter('C').Pause()
			began := time.Now()
			lone := f.pod("lone", "ABC", func(cfg *redlock.Config) { cfg.TTL = ttl })
			time.Sleep(time.Millisecond) // or the bid would show first that C is silent
			f.wantGrant(lone)
			f.wantTook(began, want, want)
		})
	}
}

func TestOfListsThatStartTogetherExactlyOneGrantsLocks(t *testing.T) {
	t.Parallel()
	for round := range long.Size(60, len(unsafePairs)) {
		onVotingNodes(t, func(f *fixture) {
			lists := unsafePairs[round%len(unsafePairs)]
			var calls atomic.Int64
			for _, n := range f.nodes {
				n.Faults().DelayRequests(func() time.Duration { // spread over 0 to 3 ms
					return time.Duration(calls.Add(1)*int64(round)*769%3000) * time.Microsecond
				})
			}
			var grants [2]atomic.Int64
			var all sync.WaitGroup
			for i := range 6 {
				all.Go(func() {
					u := f.pod(fmt.Sprint("pod ", i), lists[i%2])
					for range 2 {
						if f.tryFree(u) == nil {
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
	onVotingNodes(t, func(f *fixture) {
		f.letter('A').Faults().Down(true)
		fleet := f.pod("fleet", "ABC")
		time.Sleep(3 * time.Second)
		later := f.pod("later", "ADE")
		kept := f.mustLock(&user{Client: fleet.Client}, "kept")
		lost := f.mustLock(&user{Client: later.Client}, "lost")
		time.Sleep(time.Minute)
		f.letter('A').Faults().Down(false)
		during(25*time.Second, func() { f.wantGrant(fleet) })
		f.wantRefusal(later)
		if kept.Context().Err() != nil || lost.Context().Err() == nil {
			f.Errorf("got %v and %v, want only the later list's lock to end",
				context.Cause(kept.Context()), context.Cause(lost.Context()))
		}
	})
}

func TestALaterListResumesNoHandle(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		fleet := f.pod("fleet", "ABC")
		time.Sleep(time.Minute)
		handle, err := f.mustLock(&user{Client: fleet.Client}, "k").Detach()
		f.wantErr(err)
		delayReplies(10*time.Millisecond, f.nodes...) // or the first check may end before Resume
		later := f.pod("later", "ABD")
		for range 2 { // during its first check, and after it
			if _, err := later.Resume(f.Context(), handle); !errors.Is(err, fault.OtherList) {
				f.Fatalf("got %v, want the refusal of the list", err)
			}
		}
		synctest.Sleep(time.Second) // the refused swap is undone
		_, err = f.pod("worker", "CBA").Resume(f.Context(), handle)
		f.wantErr(err)
	})
}

// The later list has no record of what ran under the earlier one, nor of its longer locks.
func TestALaterListBeginsWithAQuarantine(t *testing.T) {
	t.Parallel()
	for _, replaced := range []bool{false, true} {
		onVotingNodes(t, func(f *fixture) {
			fleet := f.pod("fleet", "ABC")
			time.Sleep(time.Minute)
			later := f.pod("later", "A")
			time.Sleep(time.Minute + time.Second)
			fleet.Close()
			closed := time.Now()
			if replaced { // the next client starts when the wait is just over
				time.Sleep(15 * time.Second)
				later.Close()
				time.Sleep(16 * time.Second)
				later = f.pod("next", "A")
			}
			time.Sleep(resumeTime)
			f.wantGrant(later)
			if from := later.Nodes(f.Context())[0].VotesFrom; from.Before(closed) {
				f.Errorf("A votes from %v, want a quarantine after %v", from, closed)
			}
		})
	}
}

func TestALaterListKeepsWaitingWhenTheSharedNodeRestarts(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		fleet := f.pod("fleet", "ABC")
		time.Sleep(time.Minute)
		later := f.pod("later", "ADE")
		time.Sleep(25 * time.Second)
		f.letter('A').RestartEmpty()
		during(time.Minute, func() {
			next := f.pod("next", "ADE")
			f.wantRefusal(next)
			next.Close()
			f.wantRefusal(later)
			f.wantGrant(fleet)
		})
	})
}

func TestALaterListResumesWhileAllSharedNodesAreDown(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		fleet := f.pod("fleet", "ABC")
		time.Sleep(time.Minute)
		later := f.pod("later", "ADE")
		time.Sleep(25 * time.Second)
		fleet.Close()
		f.letter('A').Faults().Down(true)
		during(15*time.Second, func() { f.wantRefusal(later) })
		time.Sleep(resumeTime - 15*time.Second)
		f.wantGrant(later)
	})
}

// The service stops at each point of the time between two checks.
func TestAStrayProgramDoesNotComeFirstInAShortStop(t *testing.T) {
	t.Parallel()
	for ran := 40 * time.Second; ran < time.Minute; ran += 4900 * time.Millisecond {
		onVotingNodes(t, func(f *fixture) {
			service := f.pod("service", "ABC")
			time.Sleep(ran)
			service.Close()
			time.Sleep(19 * time.Second)
			f.wantRefusal(f.pod("stray", "A"))
			f.wantGrant(f.pod("next", "ABC"))
		})
	}
}

// While C is down, the wrong list is safe, and its pod resumes.
func TestAWrongPodNeverStopsTheFleet(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		replica := f.pod("replica", "ABC")
		time.Sleep(2 * time.Second)
		wrong, c := f.pod("wrong", "ABD"), f.letter('C')
		for _, fault := range []func(){
			c.RestartEmpty, func() { c.Faults().Down(true) }, func() { c.Faults().Down(false) },
			f.letter('A').Flush, f.letter('D').RestartEmpty,
		} {
			fault()
			for range 10 {
				during(5*time.Second, func() { f.wantGrant(replica) })
				replica.Close()
				replica = f.pod("replica", "ABC")
			}
		}
		f.wantRefusal(wrong)
	})
}

// The old replica's record lacks the database, as that of v0.18.0 does.
func TestAnUpgradeKeepsItsRankWhileANodeIsDown(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		old := f.pod("old", "ABC")
		time.Sleep(time.Minute)
		wrong := f.pod("wrong", "ABD") // it is safe while C is down, and resumes
		f.letter('C').Faults().Down(true)
		time.Sleep(time.Minute)
		upgraded := f.pod("db", "ABC")
		f.wantGrant(upgraded)
		old.Close()
		time.Sleep(time.Minute)
		f.letter('C').Faults().Down(false)
		during(35*time.Second, func() { f.wantGrant(upgraded) })
		f.wantRefusal(wrong)
	})
}

// The old replica loses all nodes, or keeps C, which the fleet then replaces.
func TestAReplicaThatWasCutOffDuringAChangeDoesNotStopTheFleet(t *testing.T) {
	t.Parallel()
	for _, lost := range []string{"ABC", "AB"} {
		onVotingNodes(t, func(f *fixture) {
			old := f.pod("old", "ABC")
			time.Sleep(time.Minute)
			old.cut(lost, true)
			time.Sleep(time.Minute)
			fleet := f.pod("fleet", "ABD")
			time.Sleep(time.Minute)
			old.cut(lost, false)
			during(35*time.Second, func() { f.wantGrant(fleet) })
			f.wantRefusal(old)
		})
	}
}

// The fleet reaches only A for a while, so the wrong pod resumes.
func TestAFleetWithoutAMajorityKeepsItsRankOnASharedNode(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		fleet := f.pod("fleet", "ABC")
		time.Sleep(time.Minute)
		wrong := f.pod("wrong", "ADE")
		fleet.cut("BC", true)
		time.Sleep(time.Minute)
		fleet.cut("BC", false)
		time.Sleep(time.Second)
		during(35*time.Second, func() { f.wantGrant(fleet) })
		f.wantRefusal(wrong)
	})
}

// Only the wrong pod reaches A for a while, so it resumes.
func TestAFleetThatKeepsItsMajorityKeepsItsRank(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		fleet := f.pod("fleet", "ABC")
		time.Sleep(2 * time.Second)
		wrong := f.pod("wrong", "ADE")
		fleet.cut("A", true)
		time.Sleep(time.Minute)
		fleet.cut("A", false)
		during(35*time.Second, func() { f.wantGrant(fleet) })
		f.wantRefusal(wrong)
	})
}

// Each client lives for a moment, and most follow a fault at once.
func TestEqualListsAreNeverRefused(t *testing.T) {
	t.Parallel()
	for _, names := range [][2]string{{"one", "other"}, {"alias-1", "alias-2"}} {
		onVotingNodes(t, func(f *fixture) {
			a, b, c := f.nodes[0], f.nodes[1], f.nodes[2]
			var snapshot *fakenode.Snapshot
			for _, fault := range []func(){
				func() {}, c.RestartEmpty, b.Flush, a.Restart,
				func() { a.Delete(listsKey); b.Delete(listsKey) }, // as by eviction
				func() { c.Faults().Down(true) }, func() { c.RestartEmpty(); c.Faults().Down(false) },
				func() { snapshot = b.Snapshot() }, func() { b.RestartFromSnapshot(snapshot) },
				func() { a.SetFull(true) }, func() { a.SetFull(false) },
				func() { b.Refuse("NOPERM no", "lists"); c.Refuse("NOPERM no", "lists") },
			} {
				fault()
				for i := range 12 {
					u := f.pod(names[i%2], []string{"ABC", "CAB", "BCA"}[i%3])
					f.wantGrant(u)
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
		onVotingNodes(t, func(f *fixture) {
			if c.inUse {
				f.pod("fleet", "ABC")
				time.Sleep(time.Minute)
			}
			delayReplies(trip, f.nodes...)
			if c.silent {
				f.letter('C').Pause()
			}
			began := time.Now()
			plain := &fixture{T: f.T, nodes: f.nodes[:3]}
			f.mustLock(plain.user(redlock.Config{Prefix: "plain:"}), "k")
			limit := time.Since(began)
			began = time.Now()
			f.mustLock(&user{Client: f.pod("new", "CBA").Client}, "k")
			f.wantTook(began, trip, limit)
		})
	}
}

func TestANewReplicaDoesNotWaitForASilentNode(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.pod("fleet", "ABC")
		time.Sleep(time.Minute)
		f.letter('C').Pause()
		began := time.Now()
		f.mustLock(&user{Client: f.pod("new", "CBA").Client}, "k")
		f.wantTook(began, 0, 0)
	})
}

func TestAClientThatStartsInAnOutageChecksBeforeItsFirstLock(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.pod("fleet", "ABC")
		time.Sleep(time.Minute)
		f.letter('A').Faults().Down(true)
		later := f.pod("later", "A")
		time.Sleep(time.Second)
		f.letter('A').Faults().Down(false)
		during(15*time.Second, func() { f.wantErr(f.tryFree(later), redlock.ErrNoQuorum) })
	})
}

// The circuit breaker of E closes before that of A, which is farther away and has the earlier list.
func TestTheFirstLockWaitsForASharedNodeThatReturnsWithAnother(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.pod("fleet", "ABC")
		time.Sleep(time.Minute)
		delayReplies(time.Millisecond, f.letter('E')) // so that it does not answer before it is down
		delayReplies(40*time.Millisecond, f.letter('A'))
		later := f.pod("later", "ADE")
		a, e := later.links['A'].Faults(), later.links['E'].Faults()
		a.Down(true)
		e.Down(true)
		time.Sleep(3 * time.Second)
		a.Down(false)
		e.Down(false)
		for range 100 {
			if f.tryFree(later) == nil {
				f.Fatal("the later list has granted a lock")
			}
			time.Sleep(10 * time.Millisecond)
		}
		f.wantRefusal(later)
	})
}

// The first read of the new client's check is lost, and the second shows the earlier list.
func TestACheckWhoseFirstReadIsLostLetsNoLockPass(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.pod("fleet", "ABC")
		time.Sleep(time.Minute)
		for _, n := range f.nodes {
			n.Faults().LoseRequests(func() bool { return true })
		}
		later := f.pod("later", "ADE")
		time.Sleep(time.Second)
		for _, n := range f.nodes {
			n.Faults().Clear()
		}
		time.Sleep(redlock.DefaultTTL/4 - time.Second + time.Millisecond)
		f.wantRefusal(later)
		time.Sleep(time.Minute) // the lost requests time out
	})
}

// The nodes lose a new client's first requests. Its first TryLock then has the votes, and waits for
// the check of the lists.
func TestCloseEndsAWaitForTheLists(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		for _, n := range f.nodes {
			n.Faults().LoseRequests(func() bool { return true })
		}
		u := f.pod("new", "ABC")
		time.Sleep(time.Millisecond)
		for _, n := range f.nodes {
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
		onVotingNodes(t, func(f *fixture) {
			running := f.pod("replica 0", lists[0])
			for i, list := range []string{lists[1], lists[0], lists[1],
				strings.ToUpper(lists[1]), lists[1], strings.ToUpper(lists[1])} {
				next := f.pod(fmt.Sprint("replica ", i+1), list)
				during(15*time.Second, func() { f.wantGrant(next); f.wantGrant(running) })
				running.Close()
				during(31*time.Second, func() { f.wantGrant(next) })
				f.wantSilent(running, next)
				running = next
			}
		})
	}
}

func TestAForgottenJoiningCanBeAddedAtOnce(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.pod("fleet", "ABC")
		time.Sleep(time.Minute)
		f.wantRefusal(f.pod("forgot", "ABD"))
		synctest.Wait()
		f.wantGrant(f.pod("fixed", "ABd"))
	})
}

// A client of v0.17.0 records its list without a standing, as Lists does without background checks.
func (f *fixture) released(name, list string) {
	var nodes []redisnode.Node
	for _, r := range list {
		nodes = append(nodes, &listLink{Link: f.letter(r).Link(), addr: listAddr("redis", r)})
	}
	c := openOn(f.T, redlock.Config{Identity: name, Logger: slog.New(slog.DiscardHandler)}, nodes,
		clock.System{})
	go func() {
		for ctx := f.Context(); ctx.Err() == nil; clock.SleepUnless(ctx, 10*time.Second, nil) {
			c.Lists(ctx)
		}
	}()
}

func TestAListOfAnEarlierReleaseStopsOnlyALaterList(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.released("old fleet", "ABC")
		time.Sleep(time.Minute)
		wrong := f.pod("wrong", "ADE")
		f.wantRefusal(wrong)
		f.released("old and wrong", "ABD")
		time.Sleep(time.Minute)
		during(time.Minute, func() {
			upgraded := f.pod("upgraded", "ABC")
			f.wantGrant(upgraded)
			upgraded.Close()
			f.wantRefusal(wrong)
		})
	})
}
