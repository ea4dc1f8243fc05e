package guard

import (
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A Guard is the restart guard of one node. Its methods may be called concurrently.
//
// A node that lost its data must not grant a lock that another client still holds. Suppose that two
// of three nodes grant a lock at 03:00:00, for 10 s. One of the two restarts empty at 03:00:02.
// Together with the third node, it could now grant the same lock again. So, with a MaxTTL of 10 s,
// the restarted node does not vote before 03:00:12.
//
// Each dataset has a replication ID, master_replid. The node's key ql:node records which ID the
// data belongs to, and when the dataset may start to vote. A batch with guarded calls passes the
// expected ID to the scripts, so that a node that may not vote sets no key. The batch ends with
// INFO replication on the same connection. An ID is never reused. So if INFO shows the expected ID
// at the end, every call before it ran on that dataset.
//
// If a server shows no master_replid, the guard uses the run ID instead. A server that shows
// neither ID, or denies INFO, does not vote; see unsafe.go.
//
// The guard has these limits:
//
//   - With a run ID, the guard does not notice that a Redis replica was promoted while its primary
//     still serves. Nor does it notice a failover and failback that no client saw.
//   - With a run ID that survives restarts, the guard also does not notice stale data after a
//     restart or failover.
//   - If an address leads from server A to B and back, A lacks the locks that B granted. Only a
//     client that saw B notices that; see isOlderDataset.
type Guard struct {
	*link
	index    int
	info     *serverInfo
	backoff  *backoff
	recount  *recount
	notifier *notifier
	keyHook  keyHook

	mu sync.Mutex // guards guardState
	guardState
}

func newGuard(group *Group, node redisnode.Node, index int) *Guard {
	env := group.env
	g := &Guard{index: index, notifier: &notifier{settings: &env.settings, node: index}}
	onStep := func(wallShift, limit time.Duration) { group.clocks.attributeStep(g, wallShift, limit) }
	g.link = &link{env: env, node: node, clock: &nodeClock{env: env, onStep: onStep}}
	g.info = &serverInfo{env: env, node: node, index: index, owners: &group.servers,
		notifier: g.notifier}
	g.backoff = &backoff{env: env, info: g.info}
	g.recount = &recount{env: env, node: node, info: g.info}
	g.replicas = g.newReplicaSet()
	g.off = !env.settings.Guard
	return g
}

// guardState is what the guard knows about the node's dataset.
type guardState struct {
	off        bool   // disabled, or the node is a test server
	contacted  bool   // a first handshake has completed
	expectedID string // "" if a handshake is needed
	refusal    error  // why the node does not vote, other than a quarantine
	limitation string // the warning about an ID other than master_replid
	unsynced   bool   // the server's file may lack writes; see observeSync
	replicas   replicaSet
	address    addressWatch
	reported   reportedDataset
	membersAt  clock.Reading // when CLUSTER NODES was last sent
	changedAt  clock.Reading // when the primary was first reached, or last lost a Redis replica
	admittedAt time.Duration // of the last admission, by the local monotonic clock

	reportedReplicas reportedReplicas

	listing    listing // the last one
	sawReplica bool    // the node has had a Redis replica; see forgetRemovedReplicas
	sawCount   bool    // ql:node has counted one

	cause fault.QuarantineCause // of the dataset's last quarantine; see causeOf

	// The node's reply to the last admission. Times are by the node's clock.
	server     string        // the address that replied, if the node can move between servers
	lastID     string        // the dataset that replied; unlike expectedID, it is never cleared
	keptFrom   string        // its previous ID, if the data and the record are the same
	previousID string        // the ID of the primary that it replaced, if it was promoted
	process    string        // see origin
	repliedAt  time.Duration // when it replied
	since      time.Duration // when the dataset was first admitted
	from       time.Duration // when it may vote; 0 with since set means an operator admitted it
	maxTTL     time.Duration // the largest MaxTTL that the node has seen among its clients
}

var (
	errDatasetChanged = fault.ErrRestarted
	errNotPrimary     = fault.ErrReplica
)

// expected returns the ID of the dataset that votes must come from, and whether the guard is off.
func (g *Guard) expected() (id string, off bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.expectedID, g.off
}
