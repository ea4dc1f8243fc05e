package guard

import (
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A Guard is the restart guard of one node. It sends the requests that its dataset.State needs, and
// passes the replies on. Its methods may be called concurrently.
type Guard struct {
	*link
	index    int
	info     *serverInfo
	backoff  *backoff
	notifier *notifier
	keyHook  keyHook

	mu     sync.Mutex // guards the fields below
	state  *dataset.State
	server string // the address that replied to the last admission, if the node can move
}

func newGuard(group *Group, node redisnode.Node, index int) *Guard {
	env := group.env
	g := &Guard{index: index,
		notifier: &notifier{settings: &env.settings, node: index, once: make(map[string]bool)}}
	onStep := func(wallShift, limit time.Duration) { group.clocks.attributeStep(g, wallShift, limit) }
	g.link = &link{env: env, node: node, clock: &nodeClock{env: env, onStep: onStep}}
	g.info = &serverInfo{env: env, node: node, index: index, owners: &group.servers,
		notifier: g.notifier}
	g.backoff = &backoff{env: env, info: g.info}
	g.state = dataset.New(&env.config, world{g})
	return g
}

// A world is the dataset.World of a guard.
type world struct{ g *Guard }

func (w world) Server() redisinfo.ServerInfo { return w.g.info.cached().details }
func (w world) HasPlainAddress() bool        { return w.g.hasPlainAddress() }

// hasPlainAddress reports whether the node is behind a plain address.
func (g *Guard) hasPlainAddress() bool {
	node, ok := g.node.(redisnode.Redialer)
	return ok && node.HasPlainAddress()
}

// expected returns the ID of the dataset that votes must come from, and whether the guard is off.
func (g *Guard) expected() (id string, off bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.Expected()
}

// seenIn returns what the INFO at the end of a batch has shown.
func seenIn(b *redisnode.Batch) dataset.Seen {
	seen := dataset.Seen{Replication: redisinfo.ParseReplication(b.Replication), Record: b.Servers,
		Sent: b.Sent}
	if err := b.ReplicationErr; err != nil {
		seen.Err = dataset.InfoRefusal(err, redisnode.DeniesInfo(err))
	}
	return seen
}
