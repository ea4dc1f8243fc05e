package sim

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// This file recognizes rare outcomes beside a slow or unstable node, where docs/limits.md allows a
// call to fail and a lock to end. The tests cap the share of the scenarios that have each.

// slowNetwork is the slowdown at which the time limit of a call covers only a few round trips.
const slowNetwork = 300 * time.Millisecond

// excuses count a scenario at most once for each outcome.
type excuses struct{ noWinner, lostWin, queuedExtend, copiedKey sync.Once }

// judgeNoWinner handles a race without a winner, in which a contender got ErrNoQuorum. That may
// happen beside a node that answers late, or beside any failing node on a slow network.
func (cl *cluster) judgeNoWinner(name string) {
	c := cl.Conditions
	answersLate := c.Fault == seeded.Slow || c.Fault == seeded.Flaps
	fewTrips := c.Fault != seeded.NoFault && c.Slowdown >= slowNetwork
	if !answersLate && !fewTrips {
		cl.checker.violation("no contender won %s, although a majority answers", name)
		return
	}
	cl.checker.record("checker", "excused: no contender won "+name, nil)
	cl.excuses.noWinner.Do(func() { cl.counts.NoWinner.Add(1) })
}

// judgeLoss handles a lost lock. On a slow network, the winner of a race may lose its lock beside a
// flapping node, because it starts with a bare majority.
func (cl *cluster) judgeLoss(clientName string, e redlock.Event) {
	c := cl.Conditions
	wonRace := strings.HasPrefix(e.Name, racePrefix) && c.Replicas > 1
	if !wonRace || c.Fault != seeded.Flaps || c.Slowdown < slowNetwork {
		cl.requireProgress(clientName, "lost "+e.Name, e.Err)
		return
	}
	cl.checker.record("checker", "excused: the winner lost "+e.Name, nil)
	cl.excuses.lostWin.Do(func() { cl.counts.LostWin.Add(1) })
}

// judgeExtend handles the result of Extend. A node gets a client's requests about one lock one
// at a time. So Extend can time out behind those of other callers, if their slow round trips fill
// its NodeTimeout.
func (cl *cluster) judgeExtend(clientName, name string, began time.Time, err error) {
	lacksExcuse := func(e *redlock.NodeError) bool {
		return !quorum.NoAnswerInTime(e.Err) || !cl.wasBusy(route{clientName, name, e.Node}, began)
	}
	round, ok := errors.AsType[*redlock.RoundError](err)
	timedOut := ok && len(round.Errs) > 0 && time.Since(began) >= cl.NodeTimeout
	if cl.Slowness == 0 || !timedOut || slices.ContainsFunc(round.Errs, lacksExcuse) {
		cl.requireProgress(clientName, "cannot extend "+name, err)
		return
	}
	cl.checker.record("checker", "excused: Extend waited for other requests about "+name, nil)
	cl.excuses.queuedExtend.Do(func() { cl.counts.QueuedExtend.Add(1) })
}

// wasBusy reports whether a route had enough requests to fill the NodeTimeout of a call, and still
// had one in its second half. The first can have reached the node before the call began.
func (cl *cluster) wasBusy(r route, began time.Time) bool {
	return cl.traffic.countSince(r, began.Add(-maxSlowness)) >= int(cl.NodeTimeout/maxSlowness) &&
		cl.traffic.countSince(r, began.Add(cl.NodeTimeout/2)) > 0
}

// judgeHeldUnusedName handles ErrHeld for a name without a holder. A client forgets a bid that all
// nodes have refused. If a late copy of its request then sets the key, that looks like a holder.
func (cl *cluster) judgeHeldUnusedName(actorID, name string, err error) {
	if !cl.LateMessages || !cl.traffic.hasGrantedCopy(name) {
		cl.checker.violation("%s: %q has no holder: %v", actorID, name, err)
		return
	}
	cl.checker.record("checker", "excused: the copy of a refused request has set "+name, nil)
	cl.excuses.copiedKey.Do(func() { cl.counts.CopiedKey.Add(1) })
}
