package status

import (
	"context"
	"errors"
	"slices"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/inspect"
	"github.com/quorumlock/quorumlock/schedule/status/internal/command"
)

// A replica is a Scheduler, a Locker or an Elector as the handlers see it, with their shared state.
type replica struct {
	*inspect.Scheduler
	public scheduler // nil for an Elector
}

// A scheduler has the methods of schedule.Scheduler that the handlers call.
type scheduler interface {
	Jobs() []schedule.JobInfo
	command.Skipper
}

func replicaOf(s *schedule.Scheduler) (*replica, error) {
	if s == nil || sealed.Open(s).Engine == nil {
		return nil, errors.New("the Scheduler is nil: make one with schedule.New")
	}
	return &replica{sealed.Open(s), s}, nil
}

// localSnapshot returns the state of this replica's jobs. It blocks like Cache.RefreshLocal.
func (r *replica) localSnapshot(ctx context.Context) *snapshot {
	return r.snapshot(r.Cache.RefreshLocal(ctx))
}

// fullSnapshot is like localSnapshot, but includes the other jobs that the nodes list. It blocks
// like Cache.RefreshAll.
func (r *replica) fullSnapshot(ctx context.Context) *snapshot {
	v := r.snapshot(r.Cache.RefreshAll(ctx))
	r.addOthers(v)
	return v
}

// jobSnapshot is fullSnapshot for the page of one job. The histories of the others may be old or
// missing, unless the job has missed a tick: its page then says how many others have too.
func (r *replica) jobSnapshot(ctx context.Context, name string) *snapshot {
	if !r.Cache.RefreshJob(ctx, name) {
		return r.fullSnapshot(ctx)
	}
	h := r.Cache.Local().Jobs[name]
	isMissed := func(t ledger.TickStatus) bool { return t.Status == ledger.StatusMissed }
	if h == nil || slices.ContainsFunc(h.Failures(), isMissed) {
		return r.fullSnapshot(ctx)
	}
	v := r.snapshot(true)
	v.stale = false // a failed read of all jobs does not concern this one
	return v
}

// inactiveReason returns why this replica runs no ticks even with healthy nodes, or "".
func (r *replica) inactiveReason() string {
	switch started, shutDown := r.State(); {
	case shutDown:
		return "the scheduler is shut down"
	case !started:
		return "the scheduler is not started"
	case r.isClientClosed():
		return "the client is closed"
	}
	return ""
}

func (r *replica) isClientClosed() bool { return notify.IsClosed(r.Done) }
