package jobstore_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A check that guards one operation must not be bypassed by another. So this test is a table. Its
// rows are the proofs: the operations that count replies. Its columns are the doubts: the reasons
// why a node's reply must not count. In each cell in which it counts anyway, whyItCounts says why.
func TestEveryProofGetsEveryCheck(t *testing.T) {
	t.Parallel()
	configs := map[string]redlock.Config{"default": {}, "TrustReplicas": {TrustReplicas: true}}
	for name, cfg := range configs {
		for _, p := range proofs {
			for d := range doubts {
				t.Run(name+"/"+p.name+"/"+string(d), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						counted, reason := p.counts(newTrial(t, cfg, d)), whyItCounts(p, d, cfg)
						if counted && reason == "" {
							t.Error("the reply counted, want it ignored")
						} else if !counted && reason != "" {
							t.Errorf("the reply was ignored, want it to count: %s", reason)
						}
					})
				})
			}
		}
	}
}

// whyItCounts returns why a reply counts in spite of a doubt, or "" if it must not count.
func whyItCounts(p proof, d doubt, cfg redlock.Config) string {
	switch {
	case d == noDoubt:
		return "the node is healthy"
	case d == knownDuplicate:
		return ""
	case cfg.TrustReplicas && (d == oldPrimary || (d == promotedReplica && p.basis == heldKey)):
		return "the user vouches that the node has only one primary"
	case p.basis == heldKey && d == restartWithData:
		return "no other server has a copy of the key, so the node has granted the lock to no rival"
	case p.basis == plainRead:
		return "a read grants nothing, and has no INFO that would identify the server"
	case p.basis == plainWrite && d != foreignReplica:
		return "the write grants nothing, and has no INFO that would identify the server"
	}
	return ""
}

// A doubt is something that happens to the first node.
type doubt string

const (
	noDoubt         doubt = "no doubt"
	emptyRestart    doubt = "empty restart"
	restartWithData doubt = "restart with data"
	oldPrimary      doubt = "replaced primary"
	promotedReplica doubt = "promoted Redis replica"
	foreignReplica  doubt = "Redis replica of another node"
	newDuplicate    doubt = "server of another node"
	knownDuplicate  doubt = "known server of another node"
	failedBatch     doubt = "batch that fails after the reply"
)

var doubts = map[doubt]func(*trial){
	noDoubt:         func(*trial) {},
	emptyRestart:    func(s *trial) { s.nodes[0].RestartEmpty() },
	restartWithData: func(s *trial) { s.nodes[0].Restart() },
	oldPrimary: func(s *trial) {
		s.nodes[0].FailOver()
		time.Sleep(11 * time.Second) // a primary votes for 10 s without its Redis replica
	},
	promotedReplica: func(s *trial) { s.first.pointTo(s.nodes[0].FailOver()) },
	foreignReplica: func(s *trial) {
		replica := fakenode.New("replica:6379")
		replica.Demote(s.nodes[1])
		s.first.pointTo(replica)
	},
	newDuplicate: func(s *trial) { s.first.pointTo(s.nodes[1]) },
	knownDuplicate: func(s *trial) {
		s.first.pointTo(s.nodes[1])
		s.client.Nodes(s.Context())
	},
	failedBatch: func(s *trial) { s.first.failsAtEnd.Store(true) },
}

// trialTTL is so long that no lock is renewed, and no request times out, while a doubt arises.
const trialTTL = time.Minute

// A trial is one cell of the table. Its client has three nodes, and holds the lock "held" on all.
type trial struct {
	*testing.T
	nodes  []*fakenode.Node
	doubt  doubt
	first  *doubtedNode
	client *redlock.Client
	group  *member.Group
	engine *quorum.Engine
	store  *jobstore.Store
	held   *redlock.Lock
}

func newTrial(t *testing.T, cfg redlock.Config, d doubt) *trial {
	s := &trial{T: t, doubt: d}
	for i := range 3 {
		n := fakenode.New(fmt.Sprintf("node%d:6379", i))
		since := fmt.Sprint(n.Now().Add(-1000 * time.Hour).UnixMicro()) // lets it vote at once
		n.SetHash("ql:node", map[string]string{
			"id": n.ReplicationID(), "since": since, "from": since, "max": "0", "floor": since}, 0)
		s.nodes = append(s.nodes, n)
	}
	if d == oldPrimary || d == promotedReplica {
		s.nodes[0].ShowReplicas(1, 0)
	}
	s.first = &doubtedNode{name: s.nodes[0].Name(), link: s.nodes[0].Link()}
	cfg.TTL = trialTTL
	cfg.NodeTimeout = trialTTL / 4
	cfg.Logger = slog.New(slog.DiscardHandler)
	nodes := []redisnode.Node{s.first, s.nodes[1].Link(), s.nodes[2].Link()}
	var err error
	if s.client, err = redlock.New(wiring.On(cfg, nodes, clock.System{})); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.client.Close() })
	access := backend.Open(s.client)
	s.group, s.engine, s.store = access.Nodes, access.Engine, access.Store
	if s.held, err = s.client.TryLock(t.Context(), "held"); err != nil {
		t.Fatal(err)
	}
	s.settle()
	return s
}

// settle waits until all nodes have answered.
func (s *trial) settle() { time.Sleep(time.Second) }

// raiseDoubt lets the trial's doubt happen to the first node.
func (s *trial) raiseDoubt() { doubts[s.doubt](s) }

// dependOnDoubt also stops the last node, so that each majority needs the first.
func (s *trial) dependOnDoubt() {
	s.nodes[2].Faults().Down(true)
	s.raiseDoubt()
}

// A doubtedNode is the first node of a trial.
type doubtedNode struct {
	address
	failsAtEnd  atomic.Bool // each batch fails after all its calls were answered
	beforeRaise atomic.Pointer[func()]
}

func (n *doubtedNode) Exec(ctx context.Context, batch *redisnode.Batch) error {
	isRaise := func(c redisnode.Call) bool { return c.Command.Script == script.Raise }
	if slices.ContainsFunc(batch.Calls, isRaise) {
		if before := n.beforeRaise.Swap(nil); before != nil {
			(*before)()
		}
	}
	if err := n.address.Exec(ctx, batch); err != nil || !n.failsAtEnd.Load() {
		return err
	}
	return io.ErrUnexpectedEOF
}

// An address is a node whose server can be swapped. It reports a new connection only when fresh is
// set.
type address struct {
	redisnode.Defaults

	name string

	mu    sync.Mutex // guards below
	link  *fakenode.Link
	fresh bool
}

var _ redisnode.Node = (*address)(nil)

// pointTo directs the address to another server.
func (a *address) pointTo(to *fakenode.Node) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.link = to.Link()
}

func (a *address) to() *fakenode.Link {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.link
}

func (a *address) Name() string { return a.name }
func (a *address) Close() error { return a.to().Close() }

func (a *address) Exec(ctx context.Context, batch *redisnode.Batch) error {
	return a.to().Exec(ctx, batch)
}

func (a *address) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	return a.to().Describe(ctx)
}

func (a *address) Listen(heard func(redisnode.Event)) redisnode.Listener {
	return a.to().Listen(heard)
}

func (a *address) Fresh() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	fresh := a.fresh
	a.fresh = false
	return fresh
}
