package guard

import (
	"context"
	"sync/atomic"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A link executes batches on one node, outside the queues and the restart guard.
type link struct {
	*env
	node  redisnode.Node
	clock *nodeClock

	errorReply atomic.Bool // see SawErrorReply
}

// Exec sends a batch to the node once, and samples the node's clock from the replies. It checks no
// votes. It turns a panic into an error, because the application's Redis client can have hooks that
// panic.
func (l *link) Exec(ctx context.Context, batch *redisnode.Batch) (err error) {
	defer redisnode.RecoverAsError(&err)
	for i := range batch.Calls {
		batch.Calls[i].Reply = ""
		batch.Calls[i].Err = nil
		batch.Calls[i].Void = false
	}
	batch.Sent = l.now()
	if err = redisnode.AsTimeout(l.node.Exec(ctx, batch)); err == nil {
		stepped := l.clock.sample(batch, batch.Sent, l.now(), l.node.IsTestServer())
		// Never clear batch.Stepped here. Suppose that a reply shows a clock step, and that the
		// batch is sent again because a connection breaks. Meanwhile the clock watch attributes the
		// step to the local clocks and clears it, so the second reply shows no step. If the flag
		// were overwritten, the batch's votes would count despite the step.
		batch.Stepped = batch.Stepped || stepped
		for i := range batch.Calls {
			if batch.Calls[i].Err != nil {
				l.errorReply.Store(true)
			}
		}
	}
	return err
}

// SawErrorReply reports whether any call has failed on the node since the previous SawErrorReply.
func (l *link) SawErrorReply() bool { return l.errorReply.Swap(false) }
