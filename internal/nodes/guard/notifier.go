package guard

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// Warnings about a node that votes. Each follows the word "node" in the log.
const (
	warnEvicted = "has evicted keys: a job may lose its history, and ticks may be reported as" +
		" lost. Give it more memory, or use noeviction"
	warnDragonfly = "is Dragonfly, which is not supported: its replication lag is not in" +
		" seconds, so a healthy replica can count as missing and cost the node its vote. Use" +
		" Redis or Valkey"
	warnDialHooks = "has its address checked without the dial hooks of your client, because" +
		" quorumlock cannot read them in this version of go-redis. If a DialHook chooses the" +
		" server, move that choice to Options.Dialer, or upgrade quorumlock"
)

// serverWarnings returns the warnings about a node's server, such as an unsafe maxmemory-policy.
// infoErr is the error of the INFO command, if any.
func serverWarnings(
	settings *Settings, facts redisinfo.ServerInfo, infoErr error,
) (warnings []string) {
	// With the guard, such a node is refused.
	if infoErr != nil && redisnode.IsUnsupported(infoErr) && !settings.Guard {
		warnings = append(warnings, fmt.Sprintf("refuses INFO, so its independence from the"+
			" other nodes cannot be checked: %v", infoErr))
	}
	if facts.Dragonfly {
		warnings = append(warnings, warnDragonfly)
	}
	// The volatile policies keep ql:node, with the spares of the locks, and the pauses.
	if facts.Evicts != "" && !strings.HasPrefix(facts.Evicts, "volatile-") {
		warnings = append(warnings, "maxmemory-policy "+facts.Evicts+" may evict any key, which"+
			" can have the effect of a flush: use volatile-lru or noeviction")
	}
	if facts.Evicts != "" && facts.HasEvicted {
		warnings = append(warnings, warnEvicted)
	}
	if facts.Replicas > 0 && settings.TrustReplicas {
		warnings = append(warnings, "has Redis replicas: with TrustReplicas it can vote twice if a"+
			" replica is promoted while the primary is still running")
	}
	return warnings
}

// A notifier passes the events of one node to the callbacks in Settings, without repetition. No
// mutex may be held during a callback.
type notifier struct {
	settings *Settings
	node     int

	mu      sync.Mutex      // guards the fields below
	current []string        // see replaceWarnings
	once    map[string]bool // see warnOnce
}

// replaceWarnings stores the node's current warnings, and returns those that are new.
func (n *notifier) replaceWarnings(current []string) (added []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range current {
		if !slices.Contains(n.current, w) {
			added = append(added, w)
		}
	}
	n.current = current
	return added
}

// warnOnce logs a warning, unless it was ever logged for this node.
func (n *notifier) warnOnce(text string) {
	n.mu.Lock()
	logged := n.once[text]
	n.once[text] = true
	n.mu.Unlock()
	if !logged {
		n.warn(text)
	}
}

// warnOfRefusal reports why the node does not vote.
func (n *notifier) warnOfRefusal(refusal error) {
	// IsRefusal is true only if the server itself needs a remedy, as with a wrong password. It is
	// false for a duplicate, for example, whose server works. The client's OnRefusal would wrongly
	// log that such a node refuses requests.
	if report := n.settings.OnRefusal; report != nil && diagnosis.IsRefusal(refusal) {
		report(n.node, refusal)
		return
	}
	n.warnOnce(refusal.Error())
}

// ReportCheck passes the outcome of a check of the node to the callback OnRefusal. The argument is
// the node's error reply, or nil if the check has passed. The caller must hold no mutex.
func (g *Guard) ReportCheck(refusal error) {
	if report := g.settings.OnRefusal; report != nil {
		report(g.index, refusal)
	}
}

// warnOfMissedHooks logs once if checks of the node's address bypass the dial hooks of its client.
func (n *notifier) warnOfMissedHooks(node redisnode.Node) {
	if node.MissesDialHooks() {
		n.warnOnce(warnDialHooks)
	}
}

func (n *notifier) warn(text string) {
	if n.settings.Warn != nil {
		n.settings.Warn(n.node, text)
	}
}

// afterAdmission passes the outcome of an admission to the callbacks in Settings: the node's
// refusal if it has one, and otherwise the handshake if that is due.
func (g *Guard) afterAdmission() {
	defer g.logWarnings()
	defer g.reportReplicaCount()
	now, report := g.now(), g.settings.OnHandshake
	g.mu.Lock()
	status := g.state.Status()
	if err := status.Refusal; err != nil && (status.Contacted || redisnode.IsErrorReply(err)) {
		g.mu.Unlock()
		g.reportRefusal(err)
		return
	}
	defer g.ReportCheck(nil)
	left, first, due := g.state.ReportHandshake(now, g.clock.quarantineLeft(now) > 0)
	g.mu.Unlock()
	if due && report != nil {
		report(g.index, left, first)
	}
}

// reportRefusal reports why an admission has failed, if that is due.
func (g *Guard) reportRefusal(refusal error) {
	stop, ok := refusal.(*dataset.MissingReplicasError)
	if !ok {
		g.notifier.warnOfRefusal(refusal)
		return
	}
	g.mu.Lock()
	due := g.state.ReportStop(g.now(), stop)
	g.mu.Unlock()
	switch {
	case !due:
	case g.settings.OnMissingReplicas != nil:
		g.settings.OnMissingReplicas(g.index, stop.ReplicaWait(), stop)
	default:
		g.notifier.warn(stop.Error())
	}
}

// reportReplicaCount reports the node's recorded number of Redis replicas, if that is due.
func (g *Guard) reportReplicaCount() {
	g.mu.Lock()
	before, now, due := g.state.ReportReplicaCount()
	g.mu.Unlock()
	if due && g.settings.OnReplicaCount != nil {
		g.settings.OnReplicaCount(g.index, before, now)
	}
}

// warnings returns the node's current warnings. Called with g.mu held.
func (g *Guard) warnings() []string {
	server := g.info.cached()
	details := server.backups.withoutBackups(server.details)
	return slices.Concat(server.warnings, g.state.Warnings(g.now(), details))
}

// logWarnings logs each warning once when it appears, and again if it ends and comes back.
func (g *Guard) logWarnings() {
	g.mu.Lock()
	added := g.notifier.replaceWarnings(g.warnings())
	g.mu.Unlock()
	for _, w := range added {
		g.notifier.warn(w)
	}
}
