package wrapper

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/schedule/internal/hook/locker"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/operate"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

// Operators and scans ask for runs that no timer of gocron would fire. The job passes them on with
// gocron's RunNow, and claims them once gocron calls Lock.

// refireInterval is how soon a request is fired again that gocron has dropped or refused.
const refireInterval = time.Second

// OfferRequest implements locker.Starter.
func (t *lockedTable) OfferRequest(req jobscript.Control) bool {
	j := t.byKey(locker.Key{Name: req.Job, At: req.At})
	if j == nil {
		j = t.onlyOfName(req.Job)
	}
	if j == nil || !j.takesRequest(req) {
		return false
	}
	if j.offers.add(req) {
		// The operator waits for 20 s at most, so a draining replica cannot stand back for long.
		time.AfterFunc(clock.TimerDelay(j.task.drainDelay()/3), j.fireRequest)
	}
	return true
}

// takesRequest reports whether the job serves a request. gocron would count the run towards
// WithLimitedRuns. A rerun must have one of the job's own times, because jobs can share a name.
func (j *lockedJob) takesRequest(req jobscript.Control) bool {
	if !j.canRun() || j.LimitedRuns {
		return false
	}
	at := time.UnixMilli(req.At)
	return req.Kind == jobscript.ControlRun || j.offers.hasRun(at) || j.claims.HasTick(j.bound, at)
}

// fireRequest asks gocron for a call, if a request still waits.
func (j *lockedJob) fireRequest() {
	if !j.canRun() || !j.offers.isWaiting() {
		return
	}
	if err := j.request(j.bound.Handle, byOperator); err != nil {
		time.AfterFunc(refireInterval, j.fireRequest)
	}
}

// claimRequest claims the oldest request that waits.
func (j *lockedJob) claimRequest(ctx context.Context) (*runs.Task, error) {
	req, ok := j.offers.take()
	if !ok {
		return nil, jobError(j.Name, errNoTick)
	}
	run, err := j.claims.ClaimRequest(ctx, j.bound, req)
	taken := errors.Is(err, claim.ErrTickTaken) && !errors.Is(err, claim.ErrTickOverlap)
	if err == nil || taken {
		j.offers.settle(req)
	}
	return run, err
}

// OfferLateRun implements locker.Starter.
func (t *lockedTable) OfferLateRun(key locker.Key) {
	if j := t.byKey(key); j != nil && !j.task.declinesLateRuns() {
		go j.fireLateRun()
	}
}

func (j *lockedJob) fireLateRun() {
	queued := j.requests.count(byScan) > 0 && j.scheduler.JobsWaitingInQueue() > 0
	if j.canRun() && !queued {
		_ = j.request(j.bound.Handle, byScan) // after a failure, the next scan asks again
	}
}

// HasBacklog implements locker.Starter.
func (t *lockedTable) HasBacklog(key locker.Key) bool {
	j := t.byKey(key)
	return j != nil && j.scheduler.JobsWaitingInQueue() > 0 && j.canRun()
}

// claimLateRun claims the run that a scan has asked for. The call may have waited in a queue.
func (j *lockedJob) claimLateRun(ctx context.Context) (*runs.Task, error) {
	if j.task.declinesLateRuns() {
		return nil, jobError(j.Name, errNoTick)
	}
	return j.claims.ClaimLate(ctx, j.bound)
}

// offers holds the operators' requests for one job.
type offers struct {
	mu      sync.Mutex // guards the fields below
	waiting []offer    // for a call of gocron; oldest first
	settled requestID  // the latest request that a replica has taken
	started []int64    // the times of the job's latest runs on this replica, in Unix milliseconds
}

type offer struct {
	jobscript.Control
	received time.Time
}

// A requestID stays the same when an operator extends the deadline of a request.
type requestID struct{ at, version int64 }

func idOf(req jobscript.Control) requestID { return requestID{req.At, req.Version} }

// add records a request, and reports whether it needs a call of its own.
func (o *offers) add(req jobscript.Control) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropExpired()
	i := slices.IndexFunc(o.waiting, func(w offer) bool { return idOf(w.Control) == idOf(req) })
	if i >= 0 {
		o.waiting[i].Control = req
		return false
	}
	if idOf(req) == o.settled {
		return false
	}
	o.waiting = append(o.waiting, offer{req, time.Now()})
	return true
}

func (o *offers) isWaiting() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropExpired()
	return len(o.waiting) > 0
}

func (o *offers) take() (req jobscript.Control, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropExpired()
	if len(o.waiting) == 0 {
		return req, false
	}
	req = o.waiting[0].Control
	o.waiting = o.waiting[1:]
	return req, true
}

// dropExpired drops the requests that are past their longest deadline. o.mu must be held.
func (o *offers) dropExpired() {
	o.waiting = slices.DeleteFunc(o.waiting, func(w offer) bool {
		return time.Since(w.received) > operate.RequestTTL
	})
}

func (o *offers) settle(req jobscript.Control) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.settled = idOf(req)
}

// noteRun records a run of the job, which may be outside its schedule. It keeps as many runs as
// the history does, because those can be rerun.
func (o *offers) noteRun(at time.Time, history int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.started) == history {
		o.started = slices.Delete(o.started, 0, 1)
	}
	o.started = append(o.started, at.UnixMilli())
}

func (o *offers) hasRun(at time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Contains(o.started, at.UnixMilli())
}
