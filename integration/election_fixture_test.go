package integration

import (
	"fmt"
	"os/exec"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
)

// The settings of the replicas of an election.
const (
	electionPrefix = "shop:"
	electionPeriod = 3 * time.Second // between two ticks
	electionGuard  = time.Second
	electionLease  = redlock.DefaultTTL
)

// An electionEvent is one line of the output of internal/electorreplica.
type electionEvent struct {
	Kind    string // ready, elected, deposed, asked, refused or started
	Replica string
	Tick    time.Time // only for the last three kinds
	When    time.Time
}

// An election is a fixture with processes of internal/electorreplica.
type election struct {
	*fixture
	operator *redlock.Client
	group    *replicaproc.TestGroup[electionEvent]
	replicas map[string]*electionReplica
	since    time.Time // the ticks after this time are judged
	gaps     []*leaderGap
}

// An electionReplica has its own proxies, so that it can be partitioned alone.
type electionReplica struct {
	*replicaproc.Replica
	proxies Proxies
}

// startElection starts three replicas of the command.
func startElection(t *testing.T, nodes int, command []string) *election {
	e := &election{fixture: newFixture(t, nodes), replicas: make(map[string]*electionReplica)}
	e.operator = e.admittedClient(redlock.Config{Prefix: electionPrefix, TTL: electionLease})
	e.group = replicaproc.ForTest[electionEvent](t, e.record)
	for range 3 {
		e.startReplica(command)
	}
	return e
}

// playElection plays a scene, and judges its ticks. The scene begins just after a tick.
func playElection(t *testing.T, nodes int, command []string, scene func(*election)) {
	e := startElection(t, nodes, command)
	longestStall := watchStalls(t)
	e.since = e.awaitTickAfter(0)
	scene(e)
	last := e.awaitTickAfter(electionPeriod)
	e.group.Finish()
	if stall := longestStall(); stall > electionGuard/2 && testing.Short() {
		t.Logf("the machine stalled for %v, which can cost ticks; none started twice", stall)
		return
	}
	e.judge(ticktest.Every(electionPeriod, e.since, last))
}

// watchStalls returns a function that reports the longest time for which this process did not run.
func watchStalls(t *testing.T) (longest func() time.Duration) {
	var stall atomic.Int64
	go func() {
		for t.Context().Err() == nil {
			const step = 50 * time.Millisecond
			began := time.Now()
			time.Sleep(step)
			stall.Store(max(stall.Load(), int64(time.Since(began)-step)))
		}
	}()
	return func() time.Duration { return time.Duration(stall.Load()) }
}

// startReplica starts a replica, and waits until it is ready and a leader has been elected.
func (e *election) startReplica(command []string) {
	e.Helper()
	proxies, err := e.NewProxies()
	e.must(err)
	name := fmt.Sprint("web-", len(e.replicas)+1)
	flags := []string{"-name", name, "-prefix", electionPrefix, "-period", electionPeriod.String(),
		"-guard", electionGuard.String()}
	args := slices.Concat(flags, command[1:], proxies.Addrs())
	process, err := e.group.Start(name, exec.Command(command[0], args...))
	e.must(err)
	e.replicas[name] = &electionReplica{process, proxies}
	e.await("ready", func(ev electionEvent) bool { return ev.Replica == name })
	e.awaitSince("elected", time.Time{})
}

// await returns the first event of a kind that matches.
func (e *election) await(kind string, match func(electionEvent) bool) electionEvent {
	e.Helper()
	event, err := e.group.Await(e.Context(), settleTimeout,
		func(ev electionEvent) bool { return ev.Kind == kind && match(ev) })
	if err != nil {
		e.Fatalf("got no event %q: %v", kind, err)
	}
	return event
}

// awaitSince returns the first event of a kind after the given time.
func (e *election) awaitSince(kind string, since time.Time) electionEvent {
	e.Helper()
	return e.await(kind, func(ev electionEvent) bool { return ev.When.After(since) })
}

// awaitTickAfter waits for the start of a tick that is due more than d from now, and returns it.
func (e *election) awaitTickAfter(d time.Duration) time.Time {
	e.Helper()
	after := time.Now().Add(d)
	return e.await("started", func(ev electionEvent) bool { return ev.Tick.After(after) }).Tick
}

func (e *election) events(kind string) []electionEvent {
	return e.group.Events(func(ev electionEvent) bool { return ev.Kind == kind })
}

// leader returns the replica that was elected last.
func (e *election) leader() *electionReplica {
	elected := e.events("elected")
	return e.replicas[elected[len(elected)-1].Replica]
}

// endTerm causes a fault that ends the leader's term, and waits for the next leader. By the manual,
// that takes up to limit from when fault returns; -short checks no duration. Only the returned gap
// can cost ticks.
func (e *election) endTerm(limit time.Duration, fault func(*electionReplica) error) *leaderGap {
	e.Helper()
	// This allows for a busy machine. A lease that is left to expire takes longer.
	const slack = electionLease / 2
	leader := e.leader()
	gap := &leaderGap{from: time.Now(), predecessor: leader.Name}
	e.must(fault(leader))
	done := time.Now()
	elected := e.awaitSince("elected", gap.from)
	if took := elected.When.Sub(done); took > limit+slack && !testing.Short() {
		e.Errorf("got a leader after %v, want at most %v", took, limit+slack)
	}
	gap.until = elected.When
	gap.successor = elected.Replica
	gap.unprovenUntil = done
	e.gaps = append(e.gaps, gap)
	return gap
}

// deploy replaces the replicas one at a time. It takes the leader whenever that is an old replica,
// and stops it at the worst moment: when a tick is due. limit is as in endTerm.
func (e *election) deploy(limit time.Duration, command ...string) {
	e.Helper()
	exited := func(r *replicaproc.Replica) bool { return !r.Running() }
	old := slices.DeleteFunc(e.group.Replicas(), exited)
	for ; len(old) > 0; old = slices.DeleteFunc(old, exited) {
		e.startReplica(command)
		next := e.awaitTickAfter(0).Add(electionPeriod)
		if !slices.Contains(old, e.leader().Replica) {
			e.must(old[0].Stop(settleTimeout))
			continue
		}
		time.Sleep(time.Until(next)) // the test also holds if this is late
		e.endTerm(limit, func(r *electionReplica) error { return r.Stop(settleTimeout) })
	}
}
