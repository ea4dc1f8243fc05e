package quorum

import (
	"context"
	"time"
)

// readAll calls read for all nodes at once, and returns when all calls have. It cancels the calls
// when ctx ends, when the engine stops, and NodeTimeout after a majority has succeeded. errs names
// the nodes whose calls failed. err is ErrStopped, or the error of ctx if no majority succeeded.
func (e *Engine) readAll(
	ctx context.Context, read func(context.Context, *sender) error,
) (errs []NodeErr, err error) {
	calls, cancel := context.WithCancel(ctx)
	defer cancel()
	results, done := make([]error, len(e.senders)), make(chan int, len(e.senders))
	for i, s := range e.senders {
		go func() {
			results[i] = read(calls, s)
			done <- i
		}()
	}
	succeeded, stopped := 0, e.stopped
	for pending := len(e.senders); pending > 0; {
		select {
		case <-stopped:
			err, stopped = ErrStopped, nil
			cancel()
		case i := <-done:
			if pending--; results[i] != nil {
				continue
			}
			if succeeded++; succeeded == e.Quorum() && pending > 0 {
				defer time.AfterFunc(e.set.NodeTimeout, cancel).Stop()
			}
		}
	}
	for i, why := range results {
		if why != nil {
			errs = append(errs, NodeErr{Node: i, Err: why})
		}
	}
	if err == nil && succeeded < e.Quorum() {
		err = ctx.Err()
	}
	return errs, err
}
