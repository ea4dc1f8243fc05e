package claim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// maxManualLead is how far the time of a manual run may be ahead of the nodes' clocks. If the time
// is further ahead, ClaimManual gives the run a new time.
const maxManualLead = 100 * time.Millisecond

// errRemoved ends the claim of a request whose job was removed from this replica.
var errRemoved = errors.New("schedule: the job was removed")

// NewManualRequest returns a request for a manual run, without a deadline. A time identifies the
// run, as it identifies a tick. That time is the first odd millisecond after the given time. Hardly
// any schedule contains an odd millisecond, so the run rarely collides with a scheduled tick.
//
// The run's time is strictly later than the given time. So a request that is made in the very
// millisecond of the previous run does not collide with that run. Two calls in one millisecond do
// return the same time; ClaimManual resolves that conflict.
func NewManualRequest(job string, now time.Time) jobscript.Control {
	at := (now.UnixMilli() + 1) | 1
	return jobscript.Control{Kind: jobscript.ControlRun, At: at, Job: job, Version: at * 1000,
		Attempt: 1}
}

// IsManualTime reports whether NewManualRequest can have chosen a time.
func IsManualTime(at time.Time) bool { return at.UnixMilli()%2 == 1 }

// RequestTick returns the tick that a request asks to run; see UnscheduledTick.
func (m Template) RequestTick(req jobscript.Control, recordTTL time.Duration) Tick {
	return m.UnscheduledTick(time.UnixMilli(req.At), recordTTL)
}

// UnscheduledTick returns a tick that need not be in the job's schedule. The argument recordTTL
// must be the RecordTTL of the job's scheduled ticks. All records of a job share one TTL, which
// every claim sets. With a shorter TTL, a manual run could make the job's other records expire too
// soon.
func (m Template) UnscheduledTick(at time.Time, recordTTL time.Duration) Tick {
	t := NewTick(at, time.Time{}, m.Grace)
	t.Recorder = m.Recorder
	t.minRecordTTL = recordTTL
	return t
}

// ClaimRequest claims a manual run or a rerun whose request is stored on the nodes. Every replica
// that has the job calls ClaimRequest, and at most one gets a Grant. t comes from RequestTick. The
// last argument reports whether the job has been removed from this replica.
//
// While another run holds the run lock, ClaimRequest waits. It blocks until the request is decided,
// the request expires, the job is removed, or ctx ends. On failure ClaimRequest holds no lock.
func (c *Claimer) ClaimRequest(
	ctx context.Context, req jobscript.Control, t Tick, removed func() bool,
) (*Grant, error) {
	t.Offset = c.requestOffset(req, nil)
	t.origin = c.readOrigin(ctx, req)
	return c.retry(ctx, t, maxRequestWait, func(deadline time.Time) result {
		if removed() {
			return result{err: errRemoved, final: true}
		}
		out, decision := c.acquireForRequest(ctx, req, t, deadline)
		defer out.Abandon()
		if nodeTime(out.Reads).UnixMilli() > req.Expires {
			return result{final: true, err: c.NoQuorumError(ErrTickTooLate, t,
				quorum.Failure{}, "the request has expired")}
		}
		offset := c.requestOffset(req, out.Reads)
		if offset != t.Offset && out.Verdict == vote.Won && decision.Verdict == ledger.RequestFree {
			// The offset is part of the owner token, so the claim must be repeated.
			t.Offset = offset
			return result{wait: minRetryDelay,
				err: c.RoundError(ErrTickUndecided, t, out, "the tick has another offset")}
		}
		r := c.startRequest(ctx, req, t, out, decision)
		r.split = out.Verdict == vote.Split
		if errors.Is(r.err, ErrTickOverlap) {
			r.final = false
			r.wait = runLockInterval
		}
		return r
	})
}

// readOrigin reads how a tick had ended before its rerun, for example as missed or failed. The
// rerun's record stores the result. The status page groups such ticks into incidents, and needs the
// Origin to count the rerun for the right incident. The result is "" if the history does not show
// how the tick had ended. The status page matches "" with any incident.
//
// The result is also "" if a rerun of many ticks finds the tick finished. Suppose that an operator
// reruns an incident in which 03:00 looks lost, and that the success of the original run arrives
// before this read. The Origin would be "done", and the rerun would count for no incident.
func (c *Claimer) readOrigin(ctx context.Context, req jobscript.Control) ledger.Origin {
	if req.Kind != jobscript.ControlRerun || c.HasCheckpoint {
		return ""
	}
	history, _, _ := c.Access.Store.ReadTicks(ctx, c.Job, ledger.MaxTicks, req.At)
	t, _ := history.TickAt(time.UnixMilli(req.At))
	runsAgain := t.EndedWithoutFailure() && !req.IsBulkRerun()
	if t.Token == req.Replaces && (t.Status.IsRerunnable() || runsAgain) {
		return t.RerunOrigin()
	}
	return ""
}

// requestOffset returns the offset (from WithSpread) to store in the record of a request.
//
// A rerun keeps the offset of the record that it replaces. Suppose that an offset of one minute
// moved the tick of 00:05 to 00:06, and that the job's offset has changed since. The rerun of 00:06
// must keep the old offset, so that the rerun still does the work for 00:05.
//
// If no node has replied with a record, the rerun gets the job's present offset, provided that the
// present schedule has the tick.
func (c *Claimer) requestOffset(req jobscript.Control, reads []vote.Read) ledger.Offset {
	if req.Kind != jobscript.ControlRerun || c.HasCheckpoint {
		return ledger.Offset{}
	}
	offset, recorded := ledger.RecordedOffset(reads)
	if !recorded && c.Scheduled != nil && c.Scheduled(time.UnixMilli(req.At)) {
		return ledger.Offset{Delay: c.Offset, Known: true}
	}
	return offset
}

// ClaimManual claims a manual run that only this replica knows of, such as a run for RunNow. req
// comes from NewManualRequest, and t is its RequestTick. ClaimManual blocks for at most
// maxRequestWait (30 s), or until ctx ends. It does not wait for the run lock.
//
// The time req.At identifies the run. In these cases, ClaimManual picks a new time from the nodes'
// clocks, and claims again:
//
//   - Another run already has that time, as after two calls of RunNow in one millisecond.
//   - The nodes cannot show that no run has that time, as after a restart.
//   - This replica's clock is ahead, so the nodes would make the run wait until that time.
//
// Changing the time cannot cause a second run, because no other replica knows of the request.
func (c *Claimer) ClaimManual(ctx context.Context, req jobscript.Control, t Tick) (*Grant, error) {
	return c.retry(ctx, t, maxRequestWait, func(deadline time.Time) result {
		out, decision := c.acquireForRequest(ctx, req, t, deadline)
		defer out.Abandon()
		r := c.startRequest(ctx, req, t, out, decision)
		r.split = out.Verdict == vote.Split
		notFreeUnderLock := decision.Verdict != ledger.RequestFree && out.Verdict == vote.Won
		unusable := decision.Verdict == ledger.RequestTaken || notFreeUnderLock
		if unusable || out.Early > maxManualLead {
			req = NewManualRequest(c.Job, nodeTime(out.Reads))
			t.At = time.UnixMilli(req.At)
			t.local = t.At
			r.final = false
			r.wait = 0
		}
		return r
	})
}

// acquireForRequest tries once to acquire the claim lock, and decides from the replies whether the
// request is still to be served.
func (c *Claimer) acquireForRequest(
	ctx context.Context, req jobscript.Control, t Tick, deadline time.Time,
) (jobstore.Outcome, ledger.RequestDecision) {
	claim := c.newRequest(t, c.claimTTL(maxBaseTTL), deadline)
	token := c.newToken(t, t.Offset, req.Kind == jobscript.ControlRerun)
	claim.Token = t.origin.AddTo(ledger.RequestOwner(token, req))
	out := c.acquire(ctx, claim)
	d := ledger.DecideRequest(req, out.Reads, c.IsAbandoned)
	// While nodes are being added, a replica with the previous list of nodes may serve the request.
	// Its record can be on too few nodes for a majority of the new list, and the joining nodes are
	// never read. The request would then stay undecided, so it counts as taken. ledger.DecideTry has
	// the same rule for ticks, with an example.
	if joining := c.Access.Nodes.Joining(); joining != 0 && d.Verdict == ledger.RequestUndecided {
		if owner := ledger.RequestBlocker(req, out.Reads, joining, c.IsAbandoned); owner != "" {
			d = ledger.RequestDecision{Verdict: ledger.RequestTaken, Owner: owner}
		}
	}
	return out, d
}

// startRequest starts the run if the claim lock was won and no replica can have served the request.
func (c *Claimer) startRequest(
	ctx context.Context, req jobscript.Control, t Tick, out jobstore.Outcome,
	d ledger.RequestDecision,
) result {
	switch {
	case out.Err != nil:
		return result{err: c.RoundError(ErrTickUndecided, t, out, ""), final: true}
	case d.Verdict == ledger.RequestTaken, d.Verdict == ledger.RequestSuperseded:
		return result{final: true, err: c.takenError(t, d.Owner, "")}
	case out.Verdict != vote.Won, d.Verdict != ledger.RequestFree:
		return result{err: c.RoundError(ErrTickUndecided, t, out, ""),
			wait: min(out.Early, runLockInterval)}
	case t.ObeysPause && c.Controls.Pause(c.Job, out.Pause).InForce():
		return result{final: true, err: c.takenError(t, out.Token, jobscript.StatePause)}
	}
	// Commit only on d.Nodes, the nodes whose clocks have reached the time of the request. Suppose
	// that a request is made at 03:00:10, and that a node's clock shows 03:00:00. The node takes
	// the commit, and restarts empty at 03:00:05 by its clock. The node now seems to have all data
	// since before the request, although the record is gone. So another replica could find the
	// request unserved, and run it again. See rule Q3 in ledger.DecideRequest.
	t.commitTo = d.Nodes
	// The commit can arrive after the request has expired, while the claim lock is still valid. The
	// nodes must refuse that commit, or a run would start although Trigger reports that none did.
	t.deadline = req.Expires
	state := jobscript.StateRun // never StateTry: a request gets one attempt
	if !c.AllowOverlap && t.Recorder.KeepsResults() {
		state = jobscript.StateOnce
	}
	r := c.lockThenCommit(ctx, t, out, out.Hold.TTL(), state, ErrTickOverlap)
	if g := r.grant; g != nil {
		g.Attempt = req.Attempt
		g.Manual = req.Kind == jobscript.ControlRun
		g.Rerun = req.Kind == jobscript.ControlRerun
	}
	return r
}

// nodeTime returns the median of the clocks of the nodes that answered a claim. For an even number
// of nodes, it takes the earlier of the two middle values. If no node answered, it returns the zero
// time.
func nodeTime(reads []vote.Read) time.Time {
	var times []int64
	for _, r := range reads {
		if r.Answered {
			times = append(times, r.Time)
		}
	}
	if len(times) == 0 {
		return time.Time{}
	}
	slices.Sort(times)
	return time.UnixMilli(times[(len(times)-1)/2])
}
