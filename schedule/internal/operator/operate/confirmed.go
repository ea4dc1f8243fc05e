package operate

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

const maxConfirmedRuns = 256 // that a replica remembers

// ConfirmedRuns remembers the latest confirmations of manual runs, so that each starts one run,
// however often it is submitted. Other replicas recognize a confirmation by its stored request.
type ConfirmedRuns struct {
	mu     sync.Mutex
	latest []*confirmedRun // oldest first
}

type confirmedRun struct {
	job, key string
	done     chan struct{} // closed once at and err are set
	at       time.Time
	err      error
}

// Trigger starts the run of a confirmation unless it has one, and returns the run's time. It blocks
// for at most timeout. It takes no context, because a second click aborts the first request.
func (all *ConfirmedRuns) Trigger(
	client *redlock.Client, job, key string, timeout time.Duration,
) (time.Time, error) {
	run := all.findOrStart(client, job, key, timeout)
	<-run.done
	if run.at.IsZero() { // no run has started or will, so the visitor may try again
		all.mu.Lock()
		defer all.mu.Unlock()
		all.latest = slices.DeleteFunc(all.latest, func(r *confirmedRun) bool { return r == run })
	}
	return run.at, run.err
}

// findOrStart returns the run of a confirmation, and requests it if it is new.
func (all *ConfirmedRuns) findOrStart(
	client *redlock.Client, job, key string, timeout time.Duration,
) *confirmedRun {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, run := range all.latest {
		if run.job == job && run.key == key {
			return run
		}
	}
	run := &confirmedRun{job: job, key: key, done: make(chan struct{})}
	all.latest = append(all.latest[max(len(all.latest)+1-maxConfirmedRuns, 0):], run)
	go func() {
		defer close(run.done)
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		run.at, run.err = triggerOnce(ctx, client, job, key)
	}()
	return run
}

// triggerOnce is like schedule.Trigger, and returns Tick.At. While the nodes have a request with
// the same key, it waits for the answer to that request, and starts no further run. All calls with
// one key must have the same timeout.
func triggerOnce(ctx context.Context, c *redlock.Client, job, key string) (time.Time, error) {
	var tick Run
	maxTTL := WithinDeadline(ctx, RequestTTL) + time.Second // of an earlier call, with a margin
	err := Do(ctx, c, "trigger", job, func(a *Action) error {
		nodes, errs, err := a.Store.ReadControls(ctx)
		if err := a.ReadError(a.op, job, errs, err); err != nil {
			return err
		}
		for _, req := range nodes.Newest() {
			if req.Kind == jobscript.ControlRun && req.Job == job && req.Reason == key {
				tick, err = a.follow(ctx, req, maxTTL)
				return err
			}
		}
		req := claim.NewManualRequest(job, a.Now)
		req.Reason = key
		tick, err = a.Request(ctx, req)
		return err
	})
	return tick.At, err
}

// follow waits for the answer to another caller's request for a manual run. That caller may still
// extend the request, up to maxTTL after its time.
func (a *Action) follow(
	ctx context.Context, req jobscript.Control, maxTTL time.Duration,
) (Run, error) {
	req.Expires = max(req.Expires, req.At+maxTTL.Milliseconds())
	answer, err := a.awaitAnswer(ctx, req, time.Now().Add(maxTTL))
	return requestResult(Run{At: time.UnixMilli(req.At).UTC()}, answer, err)
}
