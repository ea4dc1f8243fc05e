package nodelog

import (
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// A node near its maxmemory refuses one write and accepts the next. After refusalBurst warnings, it
// therefore gets only one for each refusalInterval.
const (
	refusalBurst    = 5
	refusalInterval = time.Minute
)

// A refusalLog remembers what the log has said about one node that is up, but refuses requests.
type refusalLog struct {
	mu     sync.Mutex        // guards the fields below
	logged []fault.Diagnosis // since the node last worked
	limit  *rate.Limiter
}

func newRefusalLogs(nodes int) []refusalLog {
	logs := make([]refusalLog, nodes)
	for i := range logs {
		logs[i].limit = rate.NewLimiter(rate.Every(refusalInterval), refusalBurst)
	}
	return logs
}

// add records a cause, and reports whether it needs a warning now.
func (r *refusalLog) add(d fault.Diagnosis) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.logged, d) || !r.limit.Allow() {
		return false
	}
	r.logged = append(r.logged, d)
	return true
}

// has reports whether the log has named this cause.
func (r *refusalLog) has(d fault.Diagnosis) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.logged, d)
}

// clear forgets the causes, and reports whether there were any.
func (r *refusalLog) clear() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	had := len(r.logged) > 0
	r.logged = nil
	return had
}

// Refusal logs each new cause for which a node refuses requests. A nil err says that the node
// has accepted a request, so that it may have recovered.
func (l *Log) Refusal(node int, err error) {
	if err == nil {
		l.logEndOfRefusal(node)
		return
	}
	if stillVotes(err) {
		l.logMissingPermission(node, err)
		return
	}
	d := diagnosis.Of(err)
	isNew := l.refusals[node].add(d)
	if isNew {
		l.log.Warn("redlock: node not usable: it refuses requests", "node", l.nodes.Name(node),
			"error", diagnosis.Describe(err), "advice", d.Remedy)
	}
	if l.refusals[node].has(d) { // the first report can precede the change of the node's state
		l.logVotes(1<<node, 1<<node)
	}
}

// logEndOfRefusal logs the recovery of a node that has refused requests, if it works again.
func (l *Log) logEndOfRefusal(node int) {
	if err := l.nodes.CachedReport(node).Err; err != nil && diagnosis.Of(err).Cause != fault.Waiting {
		return
	}
	hadRefused := l.refusals[node].clear()
	if hadRefused {
		l.log.Info("redlock: node recovered", "node", l.nodes.Name(node))
		l.logVotes(1<<node, 0)
	}
}
