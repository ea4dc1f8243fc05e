package goredis

import (
	"context"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// CanAbort implements Node. The connections of a user's client cannot be interrupted.
func (n *RedisNode) CanAbort() bool { return n.pool != nil }

// run calls f on the connection. If f fails after an abort, the error is context.Canceled.
func (c *connection) run(ctx context.Context, f func(context.Context, *connection) error) error {
	a, ok := ctx.(*redisnode.Abortable)
	if !ok {
		return f(withoutValues{ctx}, c)
	}
	err := context.Canceled
	if a.Use(c.wire) {
		err = f(ctx, c)
	}
	aborted := !a.Use(nil)
	if aborted && err != nil {
		return context.Canceled
	}
	return err
}

// withoutValues hides a caller's values from go-redis, which looks for its own among them. A
// request to a slow node can outlast its call, and servers such as gin have reused the context by
// then. Only the hooks of a user's client need the values.
type withoutValues struct{ context.Context }

func (withoutValues) Value(any) any { return nil }
