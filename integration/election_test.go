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

// Until its lease ends, the leader stores each tick on the node that it still reaches. The other
// nodes may be too new to prove that such a tick has not run.
func cutLeaderFromMajority(e *election) {
	gap := cutLeader(e, len(e.Nodes)/2+1)
	gap.unprovenUntil = e.awaitSince("deposed", gap.from).When
}

func cutLeaderFromAll(e *election) { cutLeader(e, len(e.Nodes)) }

// cutLeader cuts the leader off from count nodes, until another replica leads.
func cutLeader(e *election, count int) *leaderGap {
	proxies := e.leader().proxies
	gap := e.endTerm(electionLease, func(*electionReplica) error {
		each(e.fixture, count, proxies, (*Proxy).Cut)
		return nil
	})
	each(e.fixture, count, proxies, (*Proxy).Heal)
	return gap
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
