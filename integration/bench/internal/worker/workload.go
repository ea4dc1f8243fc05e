package worker

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
)

// A workload is the callers of one worker during one round, up to opFinish.
type workload struct {
	worker     *worker
	request    request
	ctx        context.Context
	cancel     context.CancelFunc
	resume     []chan struct{} // one for each caller
	callers    sync.WaitGroup
	held       peers.Lock // taken by hold, or nil
	cancelHeld context.CancelFunc

	mu  sync.Mutex // guards log
	log Log
}

// workloadTimeout is far longer than a round. redislock needs a deadline, or it stops waiting after
// one TTL.
const workloadTimeout = time.Minute

func (w *worker) newWorkload(ctx context.Context, r request) *workload {
	l := &workload{worker: w, request: r, resume: make([]chan struct{}, r.Callers)}
	l.ctx, l.cancel = context.WithTimeout(ctx, workloadTimeout)
	for i := range l.resume {
		l.resume[i] = make(chan struct{}, 1)
	}
	return l
}

// startCallers starts a goroutine for each caller from index first on. stopCallers ends them.
func (l *workload) startCallers(first int, run func(caller int)) {
	for caller := first; caller < l.request.Callers; caller++ {
		l.callers.Go(func() { run(caller) })
	}
}

func (l *workload) client(caller int) peers.Client {
	return l.worker.clients[caller%l.request.Clients]
}

// lockInLoop waits for the lock, releases it at once, and repeats until the workload ends.
//
// Each hold is reported before Unlock is called. That costs every library the same, up to some tens
// of microseconds for encoding and a pipe write. The cost lowers the hand-offs per second, but is
// not part of the time from Unlock to the next holder. Reporting after Unlock would resume the
// previous holder one network round trip later.
func (l *workload) lockInLoop(caller int) {
	name, process := l.request.Name, l.worker.Process
	acquire := l.client(caller).Lock
	if relay, ok := l.client(caller).(*peers.Relay); ok { // needs to know the order of callers
		joined, err := relay.Join(l.ctx, name, l.request.AllCallers, process, caller)
		if err != nil {
			l.recordFailure(err)
			return
		}
		acquire = joined.Lock
	}
	for l.ctx.Err() == nil {
		lock, err := acquire(l.ctx, name)
		if err != nil {
			if l.ctx.Err() == nil {
				l.recordFailure(err)
				sleep.For(l.ctx, time.Millisecond)
			}
			continue
		}
		h := Hold{Process: process, Caller: caller, Acquired: monotonic.Now()}
		l.worker.send(reply{Hold: &h})
		h.Released = monotonic.Now()
		if err := peers.Release(l.ctx, lock); err != nil && l.ctx.Err() == nil {
			l.recordFailure(err)
		}
		l.recordHold(h)
		select {
		case <-l.resume[caller]:
		case <-l.ctx.Done():
		}
	}
}

// hold takes the lock for the first caller. It uses a separate context that outlives the waiters,
// because rueidislock releases a lock when the context of its Lock call ends.
func (l *workload) hold(ctx context.Context) (err error) {
	ctx, l.cancelHeld = context.WithTimeout(ctx, workloadTimeout)
	l.held, err = l.client(0).Lock(ctx, l.request.Name)
	return err
}

var errSecondHolder = errors.New("acquired the lock while another caller held it")

// wait blocks in Lock until the workload ends. Getting the lock is a failure.
func (l *workload) wait(caller int) {
	lock, err := l.client(caller).Lock(l.ctx, l.request.Name)
	if err == nil {
		err = errors.Join(errSecondHolder, peers.Release(l.ctx, lock))
	}
	if l.ctx.Err() == nil {
		l.recordFailure(err)
	}
}

func (l *workload) recordHold(h Hold) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.log.Holds = append(l.log.Holds, h)
}

func (l *workload) recordFailure(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.log.Failed++
	if l.log.FirstError == "" {
		l.log.FirstError = errorText(err)
	}
}

// stopCallers cancels the callers and waits for them.
func (l *workload) stopCallers() {
	l.cancel()
	l.callers.Wait()
}

// finish stops the callers, and then releases the lock that hold took.
func (l *workload) finish() Log {
	l.stopCallers()
	if l.cancelHeld != nil {
		defer l.cancelHeld()
	}
	if l.held != nil {
		if err := peers.Release(l.ctx, l.held); err != nil {
			l.recordFailure(err)
		}
	}
	return l.log
}
