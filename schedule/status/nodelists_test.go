package status_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// compareLists lets the replicas record their lists of nodes and find each other's, which clients
// of in-memory nodes do not do by themselves.
func (f *fixture) compareLists(all ...*replica) {
	for range 3 {
		for _, p := range all {
			_, err := p.client.Lists(f.Context())
			must(f, err)
		}
		time.Sleep(2 * time.Second)
	}
}

// replicaOnOneNode returns a replica whose list has only the given node.
func (f *fixture) replicaOnOneNode(name string, node int) *replica {
	other := *f
	other.nodes = f.nodes[node : node+1]
	return other.replica(name)
}

func TestUnsafeListIsTheHeadlineOnBothSidesUntilItsClientIsGone(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, old := f.replica("web-1"), f.replicaOnOneNode("<old>", 0)
		a.add("sync", minutely, takes(0, errTimeout))
		a.Start()
		old.Start()
		page, metrics := status.Page(a.Scheduler), status.Metrics(a.Scheduler)
		const none = "\nquorumlock_unsafe_node_list{quorumlock_client=\"\"} 0\n"
		get(f, metrics, "/").has(none)
		f.until("00:01:10")
		f.compareLists(a, old)

		const harm = "Only the list that came first gets locks and runs ticks."
		got := get(f, page, "/").lacks("<old>").
			has("<h1>Unsafe: &lt;old&gt; has a different list of nodes</h1>").
			says(harm, "<old> node-0:6379 web-1 (this replica) node-0:6379, node-1:6379, node-2:6379",
				"Stop or roll back", "sync failed at 00:01")
		if n := strings.Count(got.Body.String(), "came first"); n != 1 {
			f.Errorf("the page warns %d times, want once", n)
		}
		get(f, page, "/?job=sync").says(harm)
		get(f, status.Page(old.Scheduler), "/?job=none").has("alert.svg")
		get(f, status.Page(old.Scheduler), "/").says("Unsafe: web-1 has a different list of nodes")
		get(f, metrics, "/").lacks(none).
			has("\nquorumlock_unsafe_node_list{quorumlock_client=\"<old>\"} 1\n")
		get(f, status.Health(a.Scheduler), "/?need=quorum").is(http.StatusOK).
			has("ok: 3 of 3 nodes vote; warning: unsafe list of nodes on <old>\n")

		f.until("00:02:10")
		f.compareLists(a)
		get(f, page, "/").lacks("Unsafe", harm)
		get(f, metrics, "/").has(none)
	})
}

// connectedReplica returns a replica that checks the lists of nodes by itself.
func (f *fixture) connectedReplica(name string, nodes ...*fakenode.Node) *replica {
	var links []redisnode.Node
	for _, n := range nodes {
		links = append(links, n.Link())
	}
	f.config.Identity = name
	client, err := redlock.New(wiring.On(f.config, fakenode.Connected(links), clock.System{}))
	must(f, err)
	f.Cleanup(func() { client.Close() })
	p := &replica{t: f.T, client: client}
	p.Scheduler, err = schedule.New(client)
	must(f, err)
	f.Cleanup(p.stop)
	p.Start()
	return p
}

func TestARefusedListIsExplainedUntilTheReplicaResumes(t *testing.T) {
	inBubble(t, func(f *fixture) {
		old := f.connectedReplica("old", f.nodes[0])
		f.until("00:01:00")
		later := f.connectedReplica("later", f.nodes...)
		page, health := status.Page(later.Scheduler), status.Health(later.Scheduler)
		refused := fault.OtherList
		for _, at := range []string{"00:01:01", "00:02:00"} { // during the first quarantine, and later
			f.until(at)
			get(f, health, "/?need=quorum").is(http.StatusServiceUnavailable).
				has("no quorum: "+string(refused), refused.Remedy())
			get(f, page, "/").says(string(refused), refused.Remedy()[1:], "old").lacks("Starting")
			get(f, status.Health(old.Scheduler), "/?need=quorum").is(http.StatusOK)
		}
		old.stop()
		old.client.Close()
		f.until("00:02:45")
		get(f, health, "/?need=quorum").is(http.StatusOK).has("ok: 3 of 3 nodes vote\n")
		get(f, page, "/").lacks(string(refused))
	})
}

func TestSeveralUnsafeLists(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.Start()
		f.compareLists(a, f.replicaOnOneNode("x", 0), f.replicaOnOneNode("x", 1),
			f.replicaOnOneNode("y", 2))
		get(f, status.Page(a.Scheduler), "/").says("Unsafe: 2 clients have different lists of nodes",
			"x node-0:6379 x node-1:6379 y node-2:6379 web-1")
		body := get(f, status.Metrics(a.Scheduler), "/").Body.String()
		if n := strings.Count(body, "quorumlock_unsafe_node_list{"); n != 2 {
			f.Errorf("got %d samples, want one for each client:\n%s", n, body)
		}
	})
}

func TestJoiningNodeIsNoFailure(t *testing.T) {
	inBubble(t, func(f *fixture) {
		old := f.replicaOnOneNode("old", 0)
		f.config.Joining = []string{"node-2:6379"}
		a := f.replica("web-1")
		a.add("sync", minutely, takes(0, nil))
		a.Start()
		f.until("00:01:10")
		f.compareLists(a, old)
		get(f, status.Page(a.Scheduler), "/").has("ok.svg").lacks(`"vote no"`, `class="notice"`).
			says("The job is on time", "2 of 3 nodes vote, 1 joining", "node-2:6379 joining")
		const node = `{server_address="node-2:6379"}`
		get(f, status.Metrics(a.Scheduler), "/").lacks("_votes"+node, "_up"+node).
			has("quorumlock_node_joining"+node+" 1", "quorumlock_quorum_size 2",
				`quorumlock_node_joining{server_address="node-1:6379"} 0`)
		get(f, status.Health(a.Scheduler), "/?need=quorum").is(http.StatusOK).
			has("ok: 2 of 3 nodes vote, 1 joining\n")

		f.freeze(1)
		f.until("00:02:40")
		f.freeze(0)
		f.until("00:05:10")
		get(f, status.Page(a.Scheduler), "/?job=sync").says("unavailable at node-0:6379 (")
	})
}
