package member

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// Warnings about a node that votes. Each follows the word "node" in the log.
const (
	warnGuardOff = "refuses INFO, so the restart guard is off: if it restarts while a lock is" +
		" held, two clients may hold that lock. Its independence from the other nodes cannot be" +
		" checked either. Allow INFO for this Redis user"
	warnRunID = "reports no master_replid in INFO, so the restart guard uses run_id and cannot" +
		" count Redis replicas: if a replica is promoted while its primary still serves clients," +
		" two clients may hold a lock"
	warnNoID = "reports neither master_replid nor run_id in INFO, so the restart guard only" +
		" notices a loss of all data: if the server comes back with older data, two clients may" +
		" hold a lock and a tick may run twice"
	warnDragonfly = "is Dragonfly, which is not supported: its replication lag is not in" +
		" seconds, so a healthy replica can count as missing and cost the node its vote. Use" +
		" Redis or Valkey"
)

// limitationOf returns the warning for this kind of dataset ID, or "" for master_replid.
func limitationOf(state redisnode.Replication) string {
	switch {
	case state.Identity == noInfoID:
		return warnGuardOff
	case state.Identity == redisnode.NoIdentity:
		return warnNoID
	case state.NoReplID:
		return warnRunID
	}
	return ""
}

// serverWarnings returns the warnings that follow from a node's facts, or from its error to INFO.
func serverWarnings(settings *Settings, facts redisnode.ServerInfo, infoErr error) (warnings []string) {
	if infoErr != nil && isUnsupported(infoErr) && !settings.Guard { // else warnGuardOff says so
		warnings = append(warnings, fmt.Sprintf("refuses INFO, so its independence from the"+
			" other nodes cannot be checked: %v", infoErr))
	}
	if facts.Dragonfly {
		warnings = append(warnings, warnDragonfly)
	}
	if facts.Evicts != "" {
		warnings = append(warnings, "maxmemory-policy "+facts.Evicts+
			" may evict locks: use noeviction")
	}
	if facts.Replicas > 0 && settings.TrustReplicas {
		warnings = append(warnings, "has Redis replicas: with TrustReplicas it can vote twice if a"+
			" replica is promoted while the primary is still running")
	}
	return warnings
}

// A notifier passes the events of one node to the callbacks in Settings, without repetition. It
// never holds member.mu during a callback. The fields after m are guarded by member.mu.
type notifier struct {
	m *member

	last   reportedDataset
	logged []string // the current warnings that were already logged
}

// A reportedDataset is the dataset that was last passed to Settings.OnHandshake.
type reportedDataset struct {
	reported bool
	since    time.Duration // when it was first admitted, by the node's clock
	votesAt  time.Duration // by the local monotonic clock
}

// healthChanged reports that the node has started to fail, or has recovered if err is nil.
func (n *notifier) healthChanged(err error) {
	if report := n.m.group.settings.OnHealthChange; report != nil {
		report(n.m.index, err)
	}
}

// afterAdmission reports the first handshake with the node. Later it reports each new dataset that
// is in quarantine, but at most one per quarantine. If the node does not vote for a reason that
// waiting will not fix, afterAdmission logs that reason as a warning.
func (n *notifier) afterAdmission() {
	defer n.logWarnings()
	m, g := n.m, &n.m.guard
	now, report := m.group.now(), m.group.settings.OnHandshake
	m.mu.Lock()
	if refusal := g.refusal; refusal != nil && g.contacted {
		m.mu.Unlock()
		n.warnOnce(refusal.Error())
		return
	}
	left := max(0, m.group.quarantineEnd(g.since, g.from, g.maxTTL)-g.repliedAt)
	if g.off || g.from == 0 { // there is no guard, or an operator admitted the node
		left = 0
	}
	first := !n.last.reported
	lostData := left > 0 && g.since != n.last.since && now.Mono >= n.last.votesAt &&
		m.clock.quarantineLeft(now) == 0 // a clock step is reported by the clock watch
	if !g.contacted || !first && !lostData || report == nil {
		m.mu.Unlock()
		return
	}
	n.last = reportedDataset{reported: true, since: g.since, votesAt: now.Mono + left}
	m.mu.Unlock()
	report(m.index, left, first)
}

// warnings returns the node's current warnings. Called with m.mu held.
func (n *notifier) warnings() []string {
	m := n.m
	settings, g := &m.group.settings, &m.guard
	all := append(slices.Clone(m.info.warnings), g.limitation, g.replicas.failoverWarning(),
		maxTTLWarning(settings, g.maxTTL))
	if g.lastID != "" && !g.noInfo && m.info.details.Role == "master" { // else it has other warnings
		all = append(all, aofWarning(settings, m.info.details, g.replicas.servers > 0))
	}
	if all = slices.DeleteFunc(all, func(w string) bool { return w == "" }); len(all) == 0 {
		return nil
	}
	return all
}

// maxTTLWarning returns a warning if a node has recorded a larger MaxTTL than this client's. The
// record protects the other client's locks, but a node that loses those locks loses the record too.
func maxTTLWarning(settings *Settings, recorded time.Duration) string {
	if settings.ReadOnly || recorded-settings.MaxTTL < time.Millisecond { // the node rounds up
		return ""
	}
	return fmt.Sprintf("has or had a client with MaxTTL %v, and this client has %v: if the nodes"+
		" lose their data, two clients may hold a lock. Use the same MaxTTL everywhere. Once no"+
		" client has the larger one, run \"quorumlock admit -max-ttl %[2]v\"",
		recorded, settings.MaxTTL)
}

// logWarnings logs each warning once when it appears, and again if it ends and comes back.
func (n *notifier) logWarnings() {
	m := n.m
	m.mu.Lock()
	logged, current := n.logged, n.warnings()
	n.logged = current
	m.mu.Unlock()
	for _, w := range current {
		if !slices.Contains(logged, w) && m.group.settings.Warn != nil {
			m.group.settings.Warn(m.index, w)
		}
	}
}

// warnOnce logs a warning, unless it was ever logged for this node.
func (n *notifier) warnOnce(text string) {
	g := n.m.group
	if g.warned.add(n.m.index, text) && g.settings.Warn != nil {
		g.settings.Warn(n.m.index, text)
	}
}

// A warnedSet holds the warnings that warnOnce has logged.
type warnedSet struct {
	mu    sync.Mutex // guards texts
	texts map[string]bool
}

// add adds a node's warning to the set, and reports whether it is new.
func (s *warnedSet) add(node int, text string) bool {
	key := fmt.Sprint(node, " ", text)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.texts[key] {
		return false
	}
	if s.texts == nil {
		s.texts = make(map[string]bool)
	}
	s.texts[key] = true
	return true
}
