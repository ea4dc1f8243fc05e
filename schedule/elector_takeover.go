package schedule

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/takeover"
)

// WithTakeover lets a tick start up to limit late, if it is due while no leader can run it. On a
// standby, IsLeader then waits until the leader has started a job, which usually takes milliseconds.
// It returns nil if this replica becomes the leader first, and can prove that no other replica has
// started anything since the tick was due. In doubt the tick does not run, and a warning names its
// time. Standbys also warn if the leader runs no jobs.
//
// limit must be at least 1 ms. To cover a crash, it must exceed WithLeaseTTL. To cover a restart of
// Redis, it must exceed the downtime plus Config.MaxTTL. 30 s suits the defaults.
//
// Use it on all replicas, for crontabs and times of day, with one gocron scheduler for each Elector.
// gocron drops a job's further ticks while one waits. A run that was queued or in progress on a
// failed leader is not repeated. If a job is due more than twice a second, lower WithGuard to half
// of its interval. A standby takes over no tick through AsLocker.
func WithTakeover(limit time.Duration) ElectorOption {
	return func(e *Elector) { e.waits = &tickWaits{elector: e, limit: limit} }
}

const (
	// confirmRetryDelay is the pause of a leader whose nodes have not confirmed a tick.
	confirmRetryDelay = 250 * time.Millisecond
	// The pause between two reads of the marks grows with the wait, within these bounds. After the
	// shortest pause, a healthy leader has usually stored its mark.
	minReadDelay, maxReadDelay = 10 * time.Millisecond, time.Second
)

var (
	errUnproven = errors.New("another replica may have run this tick")
	errTooLate  = errors.New("no leader started this tick within the limit of WithTakeover")
)

// tickWaits implements WithTakeover. It holds the calls of IsLeader, and gives a takeover.Tracker
// the time, the lease and the marks from which that decides them.
type tickWaits struct {
	elector *Elector
	limit   time.Duration
	wake    chan struct{} // makes watch take a step
	workers sync.WaitGroup

	mu      sync.Mutex // guards the fields below; take it with lock
	tracker *takeover.Tracker
	stepped chan struct{} // closed and replaced after each step of watch
	closed  bool
}

// start starts the workers, which end with ctx or the client.
func (w *tickWaits) start(ctx context.Context) {
	e := w.elector
	w.wake, w.stepped = make(chan struct{}, 1), make(chan struct{})
	w.tracker = takeover.NewTracker(e.access.Engine.Nodes(), e.guard, w.limit, e.access.Clock.Now())
	heartbeat := w.tracker.Heartbeat()
	w.workers.Go(func() { w.watch(ctx) })
	w.workers.Go(func() {
		for e.sleep(ctx, heartbeat) {
			w.lock()
			w.mu.Unlock()
		}
	})
}

// lock locks w.mu, brings the tracker up to date, and returns the current term or nil.
func (w *tickWaits) lock() *term {
	w.mu.Lock()
	now, t := w.elector.access.Clock.Now(), w.elector.currentTerm()
	if t == nil {
		w.tracker.Observe(now, "", 0)
	} else {
		w.tracker.Observe(now, w.elector.access.Hold(t.lock).Token(), t.lock.Remaining())
	}
	return t
}

// notify makes watch take a step soon.
func (w *tickWaits) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// release must be called between the end of a term and the release of its lease.
func (w *tickWaits) release() {
	w.lock()
	defer w.mu.Unlock()
	w.tracker.Release()
}

// mayRun answers a call of IsLeader that began at the given time.
func (w *tickWaits) mayRun(ctx context.Context, job string, asked clock.Reading) error {
	call := w.begin(ctx, job, asked)
	if call == nil {
		return w.elector.newError(redlock.ErrClosed, quorum.Confirmation{})
	}
	err := w.await(ctx, call, asked)
	w.lock()
	defer w.mu.Unlock()
	if err == nil {
		w.tracker.Started(call)
	} else {
		w.tracker.Refused(call, err, ctx.Err() != nil)
	}
	w.notify()
	return err
}

// begin returns a new call, or nil after Close. Only the context identifies a job of gocron.
func (w *tickWaits) begin(ctx context.Context, job string, asked clock.Reading) *takeover.Call {
	t := w.lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil
	}
	w.tracker.AwaitNewNodes(w.elector.first.electedBy())
	call, isNew := w.tracker.Begin(ctx.Done(), job, asked)
	if isNew {
		context.AfterFunc(ctx, func() {
			w.lock()
			defer w.mu.Unlock()
			w.tracker.Forget(ctx.Done())
		})
	}
	if t == nil {
		if job != "" {
			call.Backdate(0) // see AsLocker
		}
		w.notify()
	}
	return call
}

// await blocks until the call has its answer.
func (w *tickWaits) await(ctx context.Context, call *takeover.Call, asked clock.Reading) error {
	var failure error // of the last confirmation
	for {
		t := w.lock()
		verdict, role := w.tracker.Check(call)
		pause, stepped, closed := w.tracker.Remaining(call), w.stepped, w.closed
		if verdict == takeover.Run {
			t.used.Store(true) // before w.mu is unlocked, so that the term is not passed on
		}
		w.mu.Unlock()
		// The limit does not apply to what a leader would also do without WithTakeover.
		usual := verdict == takeover.Run && role == takeover.Established && failure == nil
		switch {
		case closed:
			return w.elector.newError(redlock.ErrClosed, quorum.Confirmation{})
		case verdict == takeover.Refuse:
			return w.unprovenError()
		case pause <= 0 && !usual:
			return w.lateError(failure)
		case verdict == takeover.Run:
			failure = w.elector.confirm(ctx, t, asked)
			if failure == nil && call.SetBack() > 0 { // the mark must not be older than the tick
				failure = w.elector.confirm(ctx, t, asked.Add(call.SetBack()))
			}
			if failure == nil && !usual && w.expired(call) {
				return w.lateError(nil)
			}
			if failure == nil || errors.Is(failure, errWithinGuard) {
				return failure
			}
			pause = min(pause, confirmRetryDelay)
		}
		select {
		case <-stepped:
		case <-time.After(clock.TimerDelay(pause)):
		case <-ctx.Done():
			return w.elector.newError(redlock.ErrNoQuorum, quorum.Confirmation{Err: ctx.Err()})
		}
	}
}

// expired reports whether the call has reached the limit.
func (w *tickWaits) expired(call *takeover.Call) bool {
	w.lock()
	defer w.mu.Unlock()
	return w.tracker.Remaining(call) <= 0
}

// unprovenError returns the error of a refused call. It names the leader, if that is known.
func (w *tickWaits) unprovenError() error {
	err := w.elector.standbyError()
	if !errors.Is(err, redlock.ErrHeld) {
		err = w.elector.newError(redlock.ErrHeld, quorum.Confirmation{})
	}
	return fmt.Errorf("%w (%w)", err, errUnproven)
}

// lateError returns the error of a call that has reached the limit. failure may be nil.
func (w *tickWaits) lateError(failure error) error {
	if failure == nil {
		failure = w.elector.standbyError()
	}
	return fmt.Errorf("%w (%w)", failure, errTooLate)
}

// watch reads the marks for all calls together, until ctx ends or the client is closed.
func (w *tickWaits) watch(ctx context.Context) {
	var notified time.Time
	var again <-chan time.Time
	for {
		select {
		case <-w.wake:
			notified = time.Now()
		case <-again:
		case <-ctx.Done():
		case <-w.elector.access.Done:
		}
		if !w.elector.sleep(ctx, minReadDelay) {
			w.step(ctx, true)
			return
		}
		if again = nil; w.step(ctx, false) {
			again = time.After(min(time.Since(notified), maxReadDelay))
		}
	}
}

// step reads the marks if needed, wakes the calls and logs. It reports whether to take another.
func (w *tickWaits) step(ctx context.Context, final bool) (again bool) {
	e, t := w.elector, w.lock()
	if term, needed := w.tracker.NeedsRead(); needed && !final {
		w.mu.Unlock()
		seen := w.read(ctx)
		if t = w.lock(); ctx.Err() == nil {
			w.tracker.Learn(seen, term)
		}
	}
	reports := w.tracker.Audit(final)
	pass := t != nil && !t.used.Load() && w.tracker.Pass()
	again = w.tracker.Busy()
	close(w.stepped)
	w.stepped, w.closed = make(chan struct{}), final
	w.mu.Unlock()

	for _, r := range reports {
		log := e.tickLog.Doubtful
		if r.Started {
			log = e.tickLog.Late
		}
		log(r.Job, time.Unix(0, int64(r.Since)), time.Unix(0, int64(r.Until)), r.Reason)
	}
	if pass {
		_ = e.Resign(ctx) // the term ends even if the nodes do not confirm the release
	}
	return again
}

// read returns what the nodes have stored, or nothing if a freeze has distorted the clocks' offsets.
func (w *tickWaits) read(ctx context.Context) (seen []takeover.Node) {
	e, began := w.elector, time.Now()
	for _, last := range e.access.Engine.LastTicks(ctx, e.lease) {
		seen = append(seen, takeover.Node(last))
	}
	if time.Since(began) > e.access.Engine.NodeTimeout()+e.guard {
		return nil
	}
	return seen
}
