package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// A link executes batches on one node, outside the queues and the restart guard.
type link struct {
	*env
	node  redisnode.Node
	clock *nodeClock

	// needsTrial says that the node may refuse locks: it has replied with an error, or has been
	// reconnected. The next health check clears it.
	needsTrial atomic.Bool
}

// exec sends a batch to the node once, and samples the node's clock from the replies. It recovers
// from panics, because an application's client can have hooks and dialers of its own.
func (l *link) exec(ctx context.Context, batch *redisnode.Batch) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the node's client panicked: %v", p)
		}
	}()
	for i := range batch.Calls {
		batch.Calls[i].Reply, batch.Calls[i].Err, batch.Calls[i].Void = "", nil, false
	}
	batch.Sent = l.now()
	if batch.Identity == noInfoID {
		err = l.execNoInfo(ctx, batch)
	} else {
		err = l.node.Exec(ctx, batch)
	}
	if err = asNodeTimeout(err); err == nil {
		batch.Stepped = l.clock.sample(batch, batch.Sent, l.now(), l.isMiniredis()) || batch.Stepped
		for i := range batch.Calls {
			if batch.Calls[i].Err != nil {
				l.needsTrial.Store(true)
			}
		}
	}
	return err
}

// execNoInfo executes a batch on a node that refuses INFO. It replaces the key ql:node with
// ql:noinfo, and makes up the reply to INFO.
func (l *link) execNoInfo(ctx context.Context, batch *redisnode.Batch) error {
	part, key := *batch, l.commands.Keys.NoInfo()
	part.Calls, part.WantReplication, part.Record = slices.Clone(batch.Calls), false, ""
	for i, c := range batch.Calls {
		part.Calls[i].Command = c.Command.WithKey(l.nodeKey, key)
	}
	err := l.node.Exec(ctx, &part)
	for i, c := range part.Calls {
		batch.Calls[i].Reply, batch.Calls[i].Err = c.Reply, c.Err
		batch.Calls[i].Repeated = c.Repeated
	}
	batch.Replication, batch.ReplicationErr = noInfoReply, nil
	return err
}

// asNodeTimeout turns any timeout into errNodeTimeout. The result does not wrap err, because
// errors.Is(err, context.DeadlineExceeded) must be true only for the caller's own deadline.
func asNodeTimeout(err error) error {
	if err == nil {
		return nil
	}
	var timeout interface{ Timeout() bool }
	switch {
	case err == context.DeadlineExceeded, err == context.Canceled:
		return errNodeTimeout // even the text would be mistaken for the caller's deadline
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled),
		errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("%w (%v)", errNodeTimeout, err)
	}
	return err
}

// explainTimeout returns err, or a more specific error if the node has no connection yet. If the
// node is a cluster, the error names the server that did not answer.
func (l *link) explainTimeout(err error) error {
	if node, ok := l.node.(interface{ Connecting() error }); ok {
		if connecting := node.Connecting(); connecting != nil {
			err = connecting
		}
	}
	if node, ok := l.node.(interface{ Explain(error) error }); ok {
		return node.Explain(err)
	}
	return err
}

// isMiniredis reports whether the node is known to be miniredis. Such a node gets no health checks
// and no circuit breaker. Tests close their server but not the client, and expect the first call
// after a restart to work.
func (l *link) isMiniredis() bool { return redisnode.IsMiniredis(l.node) }
