package integration

import (
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/release"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
)

// Tests of plain gocron with an Elector, whose replicas are processes. In each scene, no tick may
// start twice, and a tick may be missed only in a gap from endTerm.
//
// The gate runs the scenes that -short leaves: a crash of the leader, a partition, empty restarts,
// and a rolling deploy from the last release.
//
// The tests build before they call t.Parallel, or the compiler would slow other tests' nodes down.

func buildElector(t *testing.T) (binary string) {
	_, err := engine()
	requireNodes(t, err)
	return replicaproc.Build(t, "./internal/electorreplica")
}

func TestAnElectionSurvivesFaults(t *testing.T) {
	binary := buildElector(t)
	t.Parallel()
	for name, scene := range map[string]struct {
		nodes int
		play  func(*election)
		short bool // it also runs with -short
	}{
		"leader killed":              {nodes: 3, play: killLeader, short: true},
		"leader cut from a majority": {nodes: 3, play: cutLeaderFromMajority, short: true},
		"leader cut from all nodes":  {nodes: 5, play: cutLeaderFromAll},
		"leader frozen":              {nodes: 3, play: freezeLeader},
		"leader resigns":             {nodes: 3, play: resignLeader},
		"minority dies":              {nodes: 5, play: killMinority},
		"minority restarts empty":    {nodes: 5, play: restartMinority, short: true},
		"majority down":              {nodes: 3, play: restartMajority, short: true},
		"rolling restart":            {nodes: 3, play: restartEachNode},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if !scene.short {
				long.Test(t)
			}
			playElection(t, scene.nodes, []string{binary}, scene.play)
		})
	}
}

func killLeader(e *election) { e.endTerm(electionLease, (*electionReplica).Kill) }

func cutLeaderFromMajority(e *election) { cutLeader(e, len(e.Nodes)/2+1) }

func cutLeaderFromAll(e *election) { cutLeader(e, len(e.Nodes)) }

// cutLeader cuts the leader off from count nodes, until another replica leads.
func cutLeader(e *election, count int) {
	proxies := e.leader().proxies
	e.endTerm(electionLease, func(*electionReplica) error {
		each(e.fixture, count, proxies, (*Proxy).Cut)
		return nil
	})
	each(e.fixture, count, proxies, (*Proxy).Heal)
}

// When the old leader wakes up, its gocron fires ticks that the new leader has run.
func freezeLeader(e *election) {
	old := e.leader()
	e.endTerm(electionLease, (*electionReplica).Freeze)
	tick := e.awaitTickAfter(0)
	e.must(old.Thaw())
	e.await("refused",
		func(ev electionEvent) bool { return ev.Replica == old.Name && ev.Tick.Equal(tick) })
}

func resignLeader(e *election) {
	gap := e.endTerm(0, func(r *electionReplica) error { return r.Signal(syscall.SIGHUP) })
	if gap.successor == gap.predecessor {
		e.Errorf("%s leads again, want a standby", gap.successor)
	}
}

func killMinority(e *election) {
	each(e.fixture, len(e.Nodes)/2, e.Nodes, (*Node).Kill)
	e.awaitTickAfter(electionLease)
}

func restartMinority(e *election) {
	each(e.fixture, len(e.Nodes)/2, e.Nodes, (*Node).Kill)
	each(e.fixture, len(e.Nodes)/2, e.Nodes, (*Node).StartEmpty)
	e.waitAllVoting(e.operator)
}

// The outage outlasts the lease. No tick may start until the nodes are back.
func restartMajority(e *election) {
	const noticedWithin, quarantine = 10 * time.Second, electionLease // see docs/redis.md
	majority := len(e.Nodes)/2 + 1
	gap := e.endTerm(noticedWithin+quarantine, func(*electionReplica) error {
		each(e.fixture, majority, e.Nodes, (*Node).Kill)
		down := time.Now()
		e.awaitSince("deposed", e.since)
		for _, ev := range e.events("started") {
			if ev.Tick.After(down) {
				e.Errorf("got %+v, want no run without a majority", ev)
			}
		}
		each(e.fixture, majority, e.Nodes, (*Node).StartEmpty)
		restartAwayFromATick(e, majority-1)
		return nil
	})
	// The restart lasts until the last node's quarantine begins.
	e.waitAllVoting(e.operator)
	gap.unprovenUntil = time.Now().Add(electionGuard - quarantine)
}

// restartAwayFromATick restarts a node again while its quarantine has begun just before the guard
// of a tick. A replica knows the node's clock only to within a round trip, so the machine's speed
// would decide whether it may take that tick over.
func restartAwayFromATick(e *election, node int) {
	const longestRoundTrip = 750 * time.Millisecond
	e.waitFor(settleTimeout, "a quarantine begins away from a tick", func() bool {
		status := e.operator.Nodes(e.Context())[node]
		if !status.Reachable || !status.VotesFrom.After(time.Now()) {
			return false
		}
		provenFrom := status.VotesFrom.Add(electionGuard - electionLease)
		nextTick := provenFrom.Truncate(electionPeriod).Add(electionPeriod)
		if nextTick.Sub(provenFrom) > longestRoundTrip {
			return true
		}
		e.must(e.Nodes[node].Kill())
		e.must(e.Nodes[node].StartEmpty())
		return false
	})
}

// restartEachNode follows the recipe of docs/redis.md.
func restartEachNode(e *election) {
	for _, n := range e.Nodes {
		e.must(n.Stop())
		e.must(n.StartEmpty())
		e.waitAllVoting(e.operator)
		e.awaitTickAfter(10 * time.Second)
	}
}

// The outage outlasts the lease, and the next leader is elected before the last node is back. The
// tick is due on a whole minute, so that it waits even if gocron is a little late.
func TestAnElectionStartsATickAfterTwoNodesWereFrozen(t *testing.T) {
	long.Test(t)
	const before, frozen, apart = 2 * time.Second, 14 * time.Second, 600 * time.Millisecond
	binary := buildElector(t)
	t.Parallel()
	e := startElection(t, 3, []string{binary, "-period=1m"})
	tick := time.Now().Add(time.Minute + 2*before).Truncate(time.Minute)
	time.Sleep(time.Until(tick.Add(-before)))
	longestStall := watchStalls(t)
	each(e.fixture, 2, e.Nodes, (*Node).Pause)
	time.Sleep(frozen)
	e.must(e.Nodes[0].Unpause())
	time.Sleep(apart)
	e.must(e.Nodes[1].Unpause())
	for name := range e.replicas {
		_, err := e.group.Await(e.Context(), settleTimeout, func(ev electionEvent) bool {
			isAnswer := ev.Kind == "started" || ev.Kind == "refused"
			return isAnswer && ev.Replica == name && ev.Tick.Equal(tick)
		})
		e.must(err)
	}
	e.group.Finish() // fails if the tick has started twice
	missed := e.record().Missed(electionJob, []time.Time{tick})
	if stall := longestStall(); len(missed) > 0 && stall >= takeoverDelay {
		t.Logf("the machine stalled for %v, which has cost the tick", stall)
		return
	}
	if len(missed) > 0 {
		t.Errorf("the tick at %s did not start", tick.Format(time.TimeOnly))
	}
}

func TestAnElectionSurvivesARollingDeploy(t *testing.T) {
	long.Test(t)
	binary := buildElector(t)
	t.Parallel()
	playElection(t, 3, []string{binary}, func(e *election) { e.deploy(0, binary) })
}

func TestAnElectionSurvivesAnUpgradeAndARollback(t *testing.T) {
	binary := buildElector(t)
	released := release.Build(t, "internal/electorreplica/main.go", "internal/electorreplica/move.go")
	t.Parallel()
	playElection(t, 3, []string{released}, func(e *election) {
		e.deploy(0, binary)
		e.deploy(0, released)
	})
}

// This follows the steps of docs/migrating.md. The first deploy is also rolled back once.
func TestAnElectionReplacesAnotherElectorInTwoDeploys(t *testing.T) {
	long.Test(t)
	const longestPoll = 15 * time.Second // the old elector announces no release
	binary := buildElector(t)
	t.Parallel()
	playElection(t, 3, []string{binary, "-stage=before"}, func(e *election) {
		e.deploy(longestPoll, binary, "-stage=during")
		e.deploy(0, binary, "-stage=before")
		e.deploy(longestPoll, binary, "-stage=during")
		for _, gap := range e.gaps { // the old elector stores no ticks
			gap.unprovenUntil = gap.until
		}
		e.deploy(0, binary)
	})
}
