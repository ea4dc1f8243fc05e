package quorum

import (
	"fmt"
	"slices"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// Warnings are what an operator should know of a node although it votes.

const (
	warnGuardOff = "refuses INFO, so the restart guard is off: if it restarts while a lock is" +
		" held, two clients may hold that lock. Its independence from the other nodes cannot be" +
		" checked either. Allow INFO for this Redis user"
	warnRunID = "its INFO has no master_replid, so the restart guard uses run_id and cannot" +
		" count Redis replicas: if a replica is promoted while its primary still serves clients," +
		" two clients may hold a lock"
	warnUnnamed = "its INFO has neither master_replid nor run_id, so the restart guard only" +
		" notices a loss of all data: if the server comes back with older data, two clients may" +
		" hold a lock and a tick may run twice"
	warnDragonfly = "is Dragonfly, which is not supported: its replication lag is not in" +
		" seconds, so a healthy replica can count as missing and cost the node its vote. Use" +
		" Redis or Valkey"
)

// limitationOf returns the warning for this kind of identity, or "" for master_replid.
func limitationOf(state redisnode.Replication) string {
	switch {
	case state.Identity == noInfo:
		return warnGuardOff
	case state.Identity == redisnode.Unnamed:
		return warnUnnamed
	case state.Weak:
		return warnRunID
	}
	return ""
}

// factWarnings returns the warnings that follow from a node's facts, or from its error to INFO.
func (e *Engine) factWarnings(got Facts, infoErr error) (warnings []string) {
	if infoErr != nil && isRefused(infoErr) && !e.set.Guard { // else warnGuardOff says so
		warnings = append(warnings, fmt.Sprintf("INFO is refused, so its independence from the"+
			" other nodes cannot be checked: %v", infoErr))
	}
	if got.Dragonfly {
		warnings = append(warnings, warnDragonfly)
	}
	if got.Evicts != "" {
		warnings = append(warnings, "maxmemory-policy "+got.Evicts+
			" may evict locks: use noeviction")
	}
	if got.Replicas > 0 && e.set.TrustReplicas {
		warnings = append(warnings, "has Redis replicas: with TrustReplicas it can vote twice if a"+
			" replica is promoted while the primary is still running")
	}
	return warnings
}

// warnings returns the node's current warnings. Called with s.mu held.
func (s *sender) warnings() []string {
	all := slices.Clone(s.facts.warnings)
	for _, w := range []string{s.guard.limitation, s.guard.crowd.failOverWarning()} {
		if w != "" {
			all = append(all, w)
		}
	}
	return all
}

// logWarnings logs each warning once when it appears, and again if it ends and comes back.
func (s *sender) logWarnings() {
	s.mu.Lock()
	logged, current := s.guard.logged, s.warnings()
	s.guard.logged = current
	s.mu.Unlock()
	for _, w := range current {
		if !slices.Contains(logged, w) && s.engine.set.Warn != nil {
			s.engine.set.Warn(s.index, w)
		}
	}
}

// warnOnce gives a warning, unless it was given before.
func (e *Engine) warnOnce(i int, text string) {
	key := fmt.Sprint(i, " ", text)
	e.serversMu.Lock()
	said := e.said[key]
	if e.said == nil {
		e.said = make(map[string]bool)
	}
	e.said[key] = true
	e.serversMu.Unlock()
	if !said && e.set.Warn != nil {
		e.set.Warn(i, text)
	}
}
