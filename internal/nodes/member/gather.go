package member

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A Gathering is one call for each of several nodes, which a silent minority must not delay.
type Gathering struct {
	Nodes vote.Set
	Call  func(ctx context.Context, node int) (ok bool)

	// Wait returns how much longer the pending calls get, if a majority has just succeeded after
	// took. They are not canceled unless the wait is limited.
	Wait func(pending vote.Set, took time.Duration) (left time.Duration, limited bool)

	Stop   <-chan struct{} // cancels the calls when it is closed; may be nil
	Detach bool            // do not wait for canceled calls to return
}

// Gather makes the calls concurrently, and blocks until all have returned. It cancels them when ctx
// ends, at Stop, and after the Wait. It returns the nodes whose calls have returned, and whether
// Stop was closed before.
func (g *Group) Gather(ctx context.Context, all Gathering) (returned vote.Set, stopped bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var canceled <-chan struct{}
	if all.Detach {
		canceled = ctx.Done()
	}
	began := time.Now()
	done, ok := make(chan int, g.Len()), make([]bool, g.Len())
	for node := range all.Nodes.All() {
		go func() {
			ok[node] = all.Call(ctx, node)
			done <- node
		}()
	}
	for stop, missing := all.Stop, g.Quorum(); returned != all.Nodes; {
		select {
		case <-stop:
			stopped = true
			stop = nil
			cancel()
		case <-canceled:
			if len(done) == 0 {
				return returned, stopped
			}
		case node := <-done:
			returned |= 1 << node
			if !ok[node] {
				continue
			}
			if missing--; missing != 0 || returned == all.Nodes {
				continue
			}
			if left, limited := all.Wait(all.Nodes&^returned, time.Since(began)); limited {
				defer time.AfterFunc(clock.TimerDelay(left), cancel).Stop()
			}
		}
	}
	return returned, stopped
}
