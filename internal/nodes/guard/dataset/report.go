package dataset

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// This file decides what the user is told, and when. No vote depends on it.

// stopReportInterval is the time between two reports of the same stop.
const stopReportInterval = time.Minute

// A Status is the part of a node's report that depends on its dataset.
type Status struct {
	Off       bool          // the guard is disabled, or the node is a test server
	Contacted bool          // a first handshake has completed
	Refusal   error         // why the node does not vote, other than a quarantine
	MaxTTL    time.Duration // the largest that the node has seen among its clients
	VotesFrom time.Duration // by the node's clock; 0 if an operator admitted it, or with no guard
	Cause     fault.QuarantineCause

	StopsAfterFailover bool // too few of its Redis replicas are connected to vote after one
}

// Status returns the node's status.
func (s *State) Status() Status {
	status := Status{Off: s.off, Contacted: s.contacted, Refusal: s.refusal, MaxTTL: s.maxTTL,
		Cause: s.cause, StopsAfterFailover: s.stopsAfterFailover()}
	if !s.off {
		status.VotesFrom = s.lastQuarantineEnd()
	}
	return status
}

// WasAdmitted reports whether the guard is on, and has seen the node's admission record.
func (s *State) WasAdmitted() bool { return s.lastID != "" && !s.off }

// A reportedDataset is the dataset that was last reported by ReportHandshake.
type reportedDataset struct {
	reported bool
	since    time.Duration // when it was first admitted, by the node's clock
	votesAt  time.Duration // by the local monotonic clock
}

// ReportHandshake says whether to report a successful admission, and the time left until the node
// votes. That is due after the first handshake, and again when the node has a new dataset and is in
// quarantine. A quarantine after a step of the node's clock is reported by the clock watch instead.
//
// After a quarantine was reported, no report is due before the reported end. Suppose that a node
// restarts at 03:00:00, 03:00:03 and 03:00:06, with a MaxTTL of 10 s. The first restart is reported
// at once, with a quarantine until 03:00:10. The other two restarts cause no report when they
// happen. An admission at 03:00:10 finds the node in quarantine until 03:00:16, and reports that.
func (s *State) ReportHandshake(
	now clock.Reading, stepped bool,
) (left time.Duration, first, due bool) {
	if !s.off && s.from != 0 { // else there is no guard, or an operator admitted the node
		left = max(0, s.lastQuarantineEnd()-s.repliedAt)
	}
	first = !s.reported.reported
	inNewQuarantine := left > 0 && s.since != s.reported.since
	reportedHasEnded := now.Mono >= s.reported.votesAt
	lostData := inNewQuarantine && reportedHasEnded && !stepped
	if due = s.contacted && (first || lostData); due {
		s.reported = reportedDataset{reported: true, since: s.since, votesAt: now.Mono + left}
	}
	return left, first, due
}

// reportedReplicas is what has been reported about a node's Redis replicas.
type reportedReplicas struct {
	depends bool                  // the node depends on Redis replicas
	stop    *MissingReplicasError // nil if the last stop has ended
	stopAt  clock.Reading         // when a stop was last reported
}

// ReportStop says whether to report that the node is missing Redis replicas: at the start of the
// stop, once a minute, and when its remedy changes.
func (s *State) ReportStop(now clock.Reading, stop *MissingReplicasError) (due bool) {
	last := &s.reportedReplicas
	changed := last.stop == nil || last.stop.Remedy() != stop.Remedy()
	// A connection pool can reach a replaced primary and the new primary in turn. The stop then
	// ends and starts again every few requests. So such a stop is reported only once a minute, and
	// not at each start.
	dueAtOnce := changed && !stop.replaced
	due = dueAtOnce || last.stopAt.IsZero() || now.Since(last.stopAt) >= stopReportInterval
	if due {
		last.stop = stop
		last.stopAt = now
	}
	return due
}

// ReportReplicaCount says whether to report the node's recorded number of Redis replicas: when the
// node first has a Redis replica, and when a stop has ended with fewer Redis replicas than before.
func (s *State) ReportReplicaCount() (before, now int, due bool) {
	last := &s.reportedReplicas
	now = max(s.replicas.servers-1, 0)
	switch {
	case s.refusal != nil || s.config.TrustReplicas:
	case last.stop != nil:
		before = last.stop.replicas
		due = now < before && !last.stop.replaced
		last.stop = nil
	case now > 0 && !last.depends:
		due = true
		last.depends = true
	}
	return before, now, due
}
