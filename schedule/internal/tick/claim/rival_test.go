package claim

import (
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// commitHalf commits a tick on the first node only, and keeps the claim lock for a second. While
// the second node fails, no replica but the owner can start the tick.
func (n *network) commitHalf(owner *Claimer, tick Tick) jobstore.Outcome {
	out := owner.acquireOnly(n.T, tick)
	owner.commitOn(n.T, tick, out, 0)
	owner.Abandoned.add(out.Token, tick)
	return out
}

func tickWithGrace(grace time.Duration) Tick { return NewTick(time.Now(), time.Time{}, grace) }

func stopNode(n *fakenode.Node) { n.Faults().Down(true) }

// slowNode makes a node too slow for a claim, but not so slow that its requests time out.
func slowNode(n *fakenode.Node) { n.Faults().DelayReplies(fakenode.Fixed(800 * ms)) }

func TestRivalLeavesTheClaimLockToTheOwnerOfHalfACommit(t *testing.T) {
	t.Parallel()
	for name, scene := range map[string]struct {
		fail   func(*fakenode.Node)
		claims int // two find the record
	}{
		"stopped":   {stopNode, 2},
		"restarted": {(*fakenode.Node).RestartEmpty, 2},
		"slow":      {slowNode, 7}, // one more in each TTL, and one at the end
	} {
		t.Run(name, func(t *testing.T) {
			withNetwork(t, func(n *network) {
				owner, rival := n.replica(ms, ms, ms), n.replica(ms, ms, ms)
				tick := tickWithGrace(5 * time.Second)
				n.commitHalf(owner, tick).Abandon()
				scene.fail(n.nodes[1])
				before := n.nodes[0].Count("claim")
				rival.mustLose(n.T, tick, undecided)
				if got := n.nodes[0].Count("claim") - before; got > scene.claims {
					n.Errorf("got %d claims, want at most %d", got, scene.claims)
				}
			})
		})
	}
}

func TestOwnerOfHalfACommitWinsAmongManyRivalsOnSlowNodes(t *testing.T) {
	withNetwork(t, func(n *network) {
		const trip = 300 * ms
		owner := n.replica(trip, trip, trip)
		owner.mustWinNext(n.T) // loads the scripts, and measures the nodes
		var rivals []*Claimer
		for range 9 {
			rivals = append(rivals, n.replica(trip, trip, trip))
		}
		tick := tickAt(time.Now())
		n.commitHalf(owner, tick).Abandon()
		stopNode(n.nodes[1])
		var claims sync.WaitGroup
		defer claims.Wait()
		for _, rival := range rivals {
			claims.Go(func() { rival.mustLose(n.T, tick, taken) })
			time.Sleep(trip)
		}
		time.Sleep(time.Until(tick.At.Add(25 * time.Second)))
		if r := owner.try(n.Context(), tick, tick.Next, examineRecord); r.err != nil {
			n.Errorf("got %v, want the tick at the owner's first try", r.err)
		}
	})
}

func TestRivalRunsTheTickOfADeadOwnerOnceTheNodeIsBack(t *testing.T) {
	withNetwork(t, func(n *network) {
		owner, rival := n.replica(ms, ms, ms), n.replica(ms, ms, ms)
		tick := tickAt(time.Now())
		n.commitHalf(owner, tick)
		stopNode(n.nodes[1])
		time.AfterFunc(28*time.Second, n.nodes[1].Faults().Clear)
		rival.mustWin(n.T, tick)
	})
}

func TestRivalsHaveTimeForASplitVoteIfTheNodeIsBackLate(t *testing.T) {
	withNetwork(t, func(n *network) {
		const trip = 70 * ms
		owner := n.replica(trip, trip, trip)
		var rivals []*Claimer
		for range 4 {
			rivals = append(rivals, n.replica(trip, trip, trip))
		}
		owner.mustWinNext(n.T) // loads the scripts
		time.Sleep(time.Second)
		tick := NewTick(time.Now(), time.Now().Add(10*time.Second), 0)
		time.AfterFunc(8600*ms, n.nodes[1].Faults().Clear)
		n.commitHalf(owner, tick)
		stopNode(n.nodes[1])
		var claims sync.WaitGroup
		var winners atomic.Int32
		for _, rival := range rivals {
			claims.Go(func() {
				if _, err := rival.Claim(n.Context(), tick); err == nil {
					winners.Add(1)
				}
			})
			time.Sleep(13 * ms)
		}
		claims.Wait()
		if got := winners.Load(); got != 1 {
			n.Errorf("got %d winners, want 1", got)
		}
	})
}

// Two of five nodes fail, one after the other. The owner finishes its commit on the other three.
func TestRivalDoesNotAwaitASlowNodeOnceTheRecordsHaveChanged(t *testing.T) {
	withNetwork(t, func(n *network) {
		n.nodes = append(n.nodes, fakenode.New("d:1"), fakenode.New("e:1"))
		owner, rival := n.replica(ms, ms, ms, ms, ms), n.replica(ms, ms, ms, ms, ms)
		tick := tickAt(time.Now())
		out := owner.acquireOnly(n.T, tick)
		owner.commitOn(n.T, tick, out, 0, 1)
		owner.Abandoned.add(out.Token, tick)
		out.Abandon()
		stopNode(n.nodes[2])
		var finishing sync.WaitGroup
		defer finishing.Wait()
		finishing.Go(func() {
			time.Sleep(100 * ms)
			n.nodes[4].Faults().DelayReplies(fakenode.Fixed(2 * time.Second))
			if _, err := owner.Claim(n.Context(), tick); err != nil {
				n.Errorf("the owner got %v, want the tick", err)
			}
		})
		inSlot := tick
		inSlot.InSlot = true
		rival.mustLose(n.T, inSlot, taken)
		if took := time.Since(tick.At); took > 1500*ms {
			n.Errorf("the rival kept its slot for %v, want about 1s", took)
		}
	})
}

// Two of five nodes fail, one after the other, and the owner of many half commits is dead. A rival
// holds a permit of its Window while it reads their records.
func TestRivalThatReadsASilentNodeDelaysNoOtherJob(t *testing.T) {
	withNetwork(t, func(n *network) {
		n.nodes = append(n.nodes, fakenode.New("d:1"), fakenode.New("e:1"))
		owner, rival := n.replica(ms, ms, ms, ms, ms), n.replica(ms, ms, ms, ms, ms)
		onRival := func(job string) *Claimer { return &Claimer{Replica: rival.Replica, Job: job} }
		const jobs = 50
		tick := tickAt(time.Now())
		for i := range jobs {
			owner.Job = strconv.Itoa(i)
			out := owner.acquireOnly(n.T, tick)
			owner.commitOn(n.T, tick, out, 0, 1)
			out.Abandon()
		}
		stopNode(n.nodes[2])
		var claims sync.WaitGroup
		defer claims.Wait()
		for i := range jobs {
			claims.Go(func() { onRival(strconv.Itoa(i)).mustLose(n.T, tick, undecided) })
		}
		time.Sleep(time.Until(tick.At.Add(2900 * ms)))
		n.nodes[4].Faults().Partition(true)
		for second := range 4 {
			time.Sleep(time.Until(tick.At.Add(time.Duration(3+second) * time.Second)))
			onRival("quick-"+strconv.Itoa(second)).mustWin(n.T, tickOfASecond())
		}
	})
}

// One of five nodes is down, and the rival's reads do not wait for another, which is far away.
func TestRivalLeavesTheClaimLockToTheOwnerBesideADistantNode(t *testing.T) {
	withNetwork(t, func(n *network) {
		n.nodes = append(n.nodes, fakenode.New("d:1"), fakenode.New("e:1"))
		owner, rival := n.replica(ms, ms, ms, ms, ms), n.replica(ms, ms, ms, ms, 70*ms)
		tick := tickWithGrace(5 * time.Second)
		out := owner.acquireOnly(n.T, tick)
		owner.commitOn(n.T, tick, out, 0, 1)
		out.Abandon()
		stopNode(n.nodes[2])
		before := n.nodes[0].Count("claim")
		rival.mustLose(n.T, tick, undecided)
		if got := n.nodes[0].Count("claim") - before; got > 2 {
			n.Errorf("got %d claims, want only the two that find the record", got)
		}
	})
}

func TestRivalTriesOnceMoreBeforeGraceEnds(t *testing.T) {
	t.Parallel()
	for _, trip := range []time.Duration{ms, 70 * ms, 300 * ms} {
		t.Run(trip.String(), func(t *testing.T) {
			withNetwork(t, func(n *network) {
				owner, rival := n.replica(ms, ms, ms), n.replica(trip, trip, trip)
				tick := tickWithGrace(10 * time.Second)
				n.commitHalf(owner, tick).Abandon()
				stopNode(n.nodes[1])
				rival.mustLose(n.T, tick, undecided)
				if left, want := tick.TimeLeft(time.Now()), 50*ms+2*trip; left <= 0 || left > want {
					n.Errorf("the last try ended %v before Grace did, want 0 to %v", left, want)
				}
			})
		})
	}
}

// The owner's commit waits for the slow node, which leaves it time for only one more claim.
func TestRivalDoesNotClaimWhileHalfACommitIsInProgress(t *testing.T) {
	withNetwork(t, func(n *network) {
		owner, rival := n.replica(ms, ms, ms), n.replica(ms, ms, ms)
		tick := tickOfASecond()
		n.commitHalf(owner, tick)
		slowNode(n.nodes[1])
		before := n.nodes[0].Count("claim")
		rival.mustLose(n.T, tick, undecided)
		if got := n.nodes[0].Count("claim") - before; got > 1 {
			n.Errorf("got %d claims, want only the one that finds the record", got)
		}
	})
}

func TestOwnerOfAnUnfinishedCommitKeepsItsSlot(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		tick.InSlot = true
		f.a.beforeRunLock(func() error {
			if time.Since(tick.At) < 3*time.Second {
				return errors.New("no run lock")
			}
			return nil
		})
		f.a.mustWin(t, tick)
	})
}

// Under gocron's LimitModeWait, a claim ends long before the tick's Grace.
func TestRivalTriesOnceMoreBeforeMaxClaimTimeEnds(t *testing.T) {
	withNetwork(t, func(n *network) {
		owner, rival := n.replica(ms, ms, ms), n.replica(ms, ms, ms)
		tick := tickWithGrace(time.Hour)
		tick.MaxClaimTime = 30 * time.Second
		n.commitHalf(owner, tick)
		stopNode(n.nodes[1])
		time.AfterFunc(20*time.Second, n.nodes[1].Faults().Clear)
		rival.mustWin(n.T, tick)
	})
}

// The owner's commit reaches the third node late. The rival hears from the first node sooner, which
// still shows the same record.
func TestRivalThatOnlyReadsFindsTheTickTaken(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*fakenode.Node){"stopped": stopNode, "slow": slowNode} {
		t.Run(name, func(t *testing.T) {
			withNetwork(t, func(n *network) {
				owner, rival := n.replica(ms, ms, ms), n.replica(ms, ms, 2*ms)
				tick := tickOfASecond()
				out := n.commitHalf(owner, tick)
				fail(n.nodes[1])
				time.AfterFunc(400*ms, func() { owner.commitOn(n.T, tick, out, 2) })
				rival.mustLose(n.T, tick, taken)
			})
		})
	}
}
