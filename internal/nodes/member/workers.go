package member

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// workerIdleTimeout is how long a worker waits for its next batch. When a few clients take turns
	// at one lock, the next turn comes sooner than that. It is short, because tests on in-memory
	// nodes and test servers often do not close their client.
	workerIdleTimeout = 100 * time.Millisecond
	// workerStay replaces workerIdleTimeout once a real server has passed a health check, so that an
	// occasional lock finds a worker too. Only one worker for each node stays that long: idle workers
	// take turns, so light traffic would otherwise keep all workers of a burst forever.
	workerStay = time.Minute
)

// workers is the pool of goroutines that send batches. A worker stays after its last batch, because
// calls into go-redis need a deep stack. Growing the stack of a new goroutine for every batch took
// a sixth of a single caller's CPU time.
//
// Callers leave the sending to workers, because a user's go-redis client can block past its
// context.
//
// An idle worker has no reference to the group, which can therefore be garbage collected.
type workers struct {
	idle        chan func() // idle workers receive from it
	stopped     <-chan struct{}
	dismissed   chan struct{}
	dismissOnce sync.Once
	stay        atomic.Bool   // see workerStay
	staying     chan struct{} // has an element for each worker that stays
}

func newWorkers(nodes int, stopped <-chan struct{}) *workers {
	return &workers{idle: make(chan func()), stopped: stopped, dismissed: make(chan struct{}),
		staying: make(chan struct{}, nodes)}
}

// dismiss ends the idle workers, when the group is closed or garbage collected. After Close the
// collector's call does nothing, which matters because it is outside any synctest bubble.
func (w *workers) dismiss() { w.dismissOnce.Do(func() { close(w.dismissed) }) }

// run calls task on a worker, even after stopped is closed. It does not block.
func (w *workers) run(task func()) {
	select {
	case w.idle <- task:
	default:
		go w.work(new(task))
	}
}

// work runs *task and further tasks. It clears *task after each, because the arguments of a
// goroutine stay reachable until it ends.
func (w *workers) work(task *func()) {
	timeout := time.NewTimer(workerIdleTimeout)
	defer timeout.Stop()
	idleFor := workerIdleTimeout
	defer func() {
		if idleFor == workerStay {
			<-w.staying
		}
	}()
	for {
		(*task)()
		*task = nil
		if idleFor != workerStay && w.stay.Load() {
			select {
			case w.staying <- struct{}{}:
				idleFor = workerStay
			default:
			}
		}
		timeout.Reset(idleFor)
		select {
		case *task = <-w.idle:
		case <-timeout.C:
			return
		case <-w.dismissed:
			return
		case <-w.stopped:
			return
		}
	}
}
