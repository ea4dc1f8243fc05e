//go:build unix

package proctest

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// An event is one line of a replica's output.
type event struct {
	Kind    string // ready, began or ended; some programs also write skipped, reported or reloaded
	Replica string
	Tick    schedule.Tick
	When    time.Time

	Earlier int  // in a report of testdata/gocron: TickEvent.Earlier
	Lost    bool // in such a report: the error matches ErrTickLost
}

// A cluster is some Redis nodes, and the events of all replicas that use them.
type cluster struct {
	*testing.T
	nodes  redisproc.Nodes
	client *redlock.Client
	ttl    time.Duration
	group  *replicaproc.TestGroup[event]

	interrupted map[string]bool  // the replicas that were killed or frozen
	hasAttempts func(event) bool // the job has WithAttempts on that replica; nil: none has
	ranAgain    []schedule.Tick  // the results of RunAgain, whose runs may repeat a tick
}

// newCluster starts three nodes. The test fails at its end if a tick ran twice.
func newCluster(t *testing.T, ttl time.Duration) *cluster { return newClusterOf(t, 3, ttl) }

// newClusterOf is newCluster for any number of nodes. A ttl of 0 selects the default timeouts.
func newClusterOf(t *testing.T, nodes int, ttl time.Duration) *cluster {
	c := &cluster{T: t, nodes: redisproc.ForTest(t, nodes), ttl: ttl, interrupted: map[string]bool{}}
	c.group = replicaproc.ForTest[event](t, c.record)
	cfg := redlock.Config{Addrs: c.nodes.Addrs(), TTL: ttl, NodeTimeout: ttl / 4}
	var err error
	if c.client, err = redlock.New(cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.client.Close() })
	c.await("the nodes to vote", func() bool { return c.client.Admit(t.Context()) == nil })
	return c
}

// build builds the replica with this version of the library.
func build(t *testing.T) (binary string) {
	redisproc.Require(t)
	return replicaproc.Build(t, "./testdata/replica")
}

type replica = replicaproc.Replica

// start starts a replica and waits until it is ready. It is killed at the end of the test.
func (c *cluster) start(binary, name string, flags ...string) *replica {
	c.Helper()
	args := slices.Concat([]string{"-name", name, "-ttl", c.ttl.String()}, flags, c.nodes.Addrs())
	r, err := c.group.Start(name, exec.Command(binary, args...))
	c.check(err)
	c.await(name+" to be ready", func() bool { return len(c.eventsOf("ready", name)) > 0 })
	return r
}

// interrupt kills or freezes a replica.
func (c *cluster) interrupt(r *replica, how func(*replica) error) {
	c.interrupted[r.Name] = true
	c.check(how(r))
}

func (c *cluster) shutDown(r *replica) { c.check(r.Stop(time.Minute)) }

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// record returns the runs so far. A row's run counts for its period, so that a tick also runs twice
// if two versions give it different offsets.
func (c *cluster) record() *ticktest.Record {
	record := new(ticktest.Record)
	for _, e := range c.eventsOf("began", "") {
		isRun := func(t schedule.Tick) bool { return t.Job == e.Tick.Job && t.Token == e.Tick.Token }
		if slices.ContainsFunc(c.ranAgain, isRun) {
			continue
		}
		run := ticktest.Run{Job: e.Tick.Job, At: e.Tick.At, Token: e.Tick.Token, Began: e.When,
			Replica: e.Replica, Manual: e.Tick.Manual, Interrupted: c.interrupted[e.Replica]}
		if isRow(e) {
			run.At = run.At.Truncate(rowPeriod)
		}
		if c.hasAttempts != nil && c.hasAttempts(e) {
			run.Attempt = e.Tick.Attempt
		}
		record.Add(run)
	}
	return record
}

// eventsOf returns the events of one kind from the replicas whose names start with prefix, oldest
// first.
func (c *cluster) eventsOf(kind, prefix string) (events []event) {
	events = c.group.Events(func(e event) bool {
		return e.Kind == kind && strings.HasPrefix(e.Replica, prefix)
	})
	slices.SortFunc(events, func(a, b event) int { return a.When.Compare(b.When) })
	return events
}

// byJob returns the first event of each job.
func byJob(events []event) map[string]event {
	first := make(map[string]event)
	for _, e := range slices.Backward(events) {
		first[e.Tick.Job] = e
	}
	return first
}

// await polls until done returns true.
func (c *cluster) await(what string, done func() bool) {
	c.Helper()
	const timeout = 3 * time.Minute
	for began := time.Now(); !done(); time.Sleep(20 * time.Millisecond) {
		c.check(c.group.Err())
		if time.Since(began) > timeout {
			c.Fatalf("waited %v for %s; runs: %+v", timeout, what, c.eventsOf("began", ""))
		}
	}
}
