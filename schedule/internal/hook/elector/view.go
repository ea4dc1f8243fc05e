package elector

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/inspect"
)

// Inspect returns what package status may see. Call it once, directly after Start.
func (e *Elector) Inspect() inspect.Elector {
	v := view{elector: e, started: e.access.Clock.Now()}
	cache := inspect.NewCache(e.access.Store, v)
	return inspect.Elector{Candidate: v, Name: e.name,
		Scheduler: &inspect.Scheduler{View: v, Access: e.access, Cache: cache},
		Election:  inspect.NewElection(cache, e.access, e.name)}
}

// A view implements inspect.Candidate, inspect.View and inspect.Replica.
type view struct {
	inspect.NoJobs
	elector *Elector
	started clock.Reading
}

func (v view) Leading() bool { return v.elector.currentTerm() != nil }

func (v view) Terms() int64 { return v.elector.terms.Load() }

func (v view) Doubts() int64 { return v.elector.tickLog.Doubts() }

func (v view) IdleSince(s inspect.ElectionState) time.Time {
	report := v.elector.idle.standing(nodesOf(s.Marks))
	if report == nil || v.Leading() || v.elector.isClosed() {
		return time.Time{}
	}
	return time.Unix(0, int64(report.Since))
}

// Now is in UTC, because gocron does not show its location to an elector.
func (v view) Now() time.Time {
	offset, _ := v.elector.access.Nodes.Offset()
	return v.elector.access.Clock.Now().Time().Add(offset).UTC()
}

func (v view) State() (started, shutDown bool) { return true, v.elector.isClosed() }

func (v view) Uptime() time.Duration { return v.elector.access.Clock.Now().Since(v.started) }
