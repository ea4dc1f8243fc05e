package guard

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// Warnings about a node that votes. Each follows the word "node" in the log.
const (
	warnTestServer = "is a test server, so the restart guard is off: if it restarts while a lock is" +
		" held, two clients may hold that lock"
	warnRunID = "reports no master_replid in INFO, so the restart guard uses run_id and cannot" +
		" count Redis replicas: if a replica is promoted while its primary still serves clients," +
		" two clients may hold a lock"
	warnEvicted = "has evicted keys: a job may lose its history, and ticks may be reported as" +
		" lost. Give it more memory, or use noeviction"
	warnDragonfly = "is Dragonfly, which is not supported: its replication lag is not in" +
		" seconds, so a healthy replica can count as missing and cost the node its vote. Use" +
		" Redis or Valkey"
	warnDialHooks = "has its address checked without the dial hooks of your client, because" +
		" quorumlock cannot read them in this version of go-redis. If a DialHook chooses the" +
		" server, move that choice to Options.Dialer, or upgrade quorumlock"
)

// limitationOf returns the warning for this kind of dataset ID, or "" for master_replid.
func limitationOf(state redisinfo.Replication) string {
	if state.NoReplID {
		return warnRunID
	}
	return ""
}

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

// A reportedDataset is the dataset that was last passed to Settings.OnHandshake.
type reportedDataset struct {
	reported bool
	since    time.Duration // when it was first admitted, by the node's clock
	votesAt  time.Duration // by the local monotonic clock
}

// maxTTLWarning returns a warning if a node has recorded a larger MaxTTL than this client's. The
// recorded value lengthens the quarantine, which protects the other client's locks. But if the
// nodes lose their data, they lose that value too, and this client would start too short a
// quarantine.
func maxTTLWarning(settings *Settings, recorded time.Duration) string {
	if settings.ReadOnly || recorded-settings.MaxTTL < time.Millisecond { // the node rounds up
		return ""
	}
	return fmt.Sprintf("has or had a client with MaxTTL %v, and this client has %v: if the nodes"+
		" lose their data, two clients may hold a lock. Use the same MaxTTL everywhere. To lower"+
		" the node's value, see docs/redis.md#ending-a-quarantine", recorded, settings.MaxTTL)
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
	if n.once == nil {
		n.once = make(map[string]bool)
	}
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

// afterAdmission passes the outcome of an admission to the callbacks in Settings. If the node has a
// refusal, afterAdmission reports the refusal. Otherwise it calls OnHandshake after the first
// handshake, and again when it finds that the node has a new dataset and is in quarantine.
//
// After OnHandshake has reported a quarantine, it is not called again before the end that it has
// reported. Suppose that a node restarts at 03:00:00, 03:00:03 and 03:00:06, with a MaxTTL of 10 s.
// The first restart is reported at once, with a quarantine until 03:00:10. The other two restarts
// cause no call when they happen. An admission at 03:00:10 finds the node in quarantine until
// 03:00:16, and makes the second call.
func (g *Guard) afterAdmission() {
	defer g.logWarnings()
	defer g.reportReplicaCount()
	now, report := g.now(), g.settings.OnHandshake
	g.mu.Lock()
	if refusal := g.refusal; refusal != nil && (g.contacted || redisnode.IsErrorReply(refusal)) {
		g.mu.Unlock()
		if stop, ok := refusal.(*missingReplicasError); ok {
			g.reportStop(stop)
		} else {
			g.notifier.warnOfRefusal(refusal)
		}
		return
	}
	defer g.ReportCheck(nil)
	left := max(0, g.quarantineEnd(g.since, g.from, g.maxTTL)-g.repliedAt)
	if g.off || g.from == 0 { // there is no guard, or an operator admitted the node
		left = 0
	}
	first := !g.reported.reported
	inNewQuarantine := left > 0 && g.since != g.reported.since
	reportedHasEnded := now.Mono >= g.reported.votesAt
	lostData := inNewQuarantine && reportedHasEnded &&
		g.clock.quarantineLeft(now) == 0 // a clock step is reported by the clock watch
	due := g.contacted && (first || lostData)
	if !due || report == nil {
		g.mu.Unlock()
		return
	}
	g.reported = reportedDataset{reported: true, since: g.since, votesAt: now.Mono + left}
	g.mu.Unlock()
	report(g.notifier.node, left, first)
}

// warnings returns the node's current warnings. Called with g.mu held.
func (g *Guard) warnings() []string {
	settings, server := &g.settings, g.info.cached()
	all := append(slices.Clone(server.warnings), g.limitation, g.failoverWarning(),
		maxTTLWarning(settings, g.maxTTL))
	if g.lastID != "" && server.details.Role == "master" { // else it has other warnings
		details := server.backups.withoutBackups(server.details)
		details.Replicas = max(details.Replicas, g.replicas.connected) // a vote may have seen it first
		all = append(all, aofWarning(settings, details, g.replicas.servers > 0))
	}
	if all = slices.DeleteFunc(all, func(w string) bool { return w == "" }); len(all) == 0 {
		return nil
	}
	return all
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
