package goredis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"golang.org/x/time/rate"

	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A RedisNode is a Node that uses a go-redis client, created either by Dial or by the user. A
// user's client may retry commands and ignore deadlines; the engine's own limits still apply. Only
// nodes from Dial limit the size of a reply. With a user's client, go-redis allocates any length
// that a hostile node declares.
type RedisNode struct {
	name           string
	client         *redis.Client
	pool           *pool  // nil if batches use client: a user's, or that of a group
	group          *group // nil unless Dial got the address of a Sentinel group
	timeout        time.Duration
	connectTimeout time.Duration
	connecting     atomic.Bool // connectInBackground is running
	newConnection  atomic.Bool // a connection was made; always false with a user's client
	reached        atomic.Bool // the server has answered at least once
	testServer     atomic.Bool // see IsTestServer
	noReplID       atomic.Bool // the last INFO had no master_replid, so INFO server is requested too
	failover       failoverWatch
	trips          roundTrips

	unansweredSince atomic.Pointer[time.Time] // of the first call since the last reply, or nil
}

// Wrap returns a node that uses the caller's client. The caller still owns the client.
func Wrap(client *redis.Client, name string, timeout time.Duration) *RedisNode {
	return WrapWithTimeouts(client, name, timeout, DefaultConnectTimeout)
}

// WrapWithTimeouts is like Wrap, but with the given connect timeout. The client's own timeouts also
// apply.
func WrapWithTimeouts(
	client *redis.Client, name string, timeout, connect time.Duration,
) *RedisNode {
	return &RedisNode{name: name, client: client, timeout: timeout, connectTimeout: connect,
		failover: failoverWatch{drops: rate.NewLimiter(rate.Every(time.Second), maxIdle)}}
}

// Mute stops go-redis from writing to standard error in this process. It is meant for command-line
// tools. No information is lost, because the same errors are also returned.
func Mute() { logging.Disable() }

// Name returns the address without the password.
func (n *RedisNode) Name() string { return n.name }

// addr returns the address of the server.
func (n *RedisNode) addr() string { return n.client.Options().Addr }

// Client returns the node's go-redis client. If Dial created the client, Close closes it.
func (n *RedisNode) Client() *redis.Client { return n.client }

// Close closes the connections of a node from Dial. A user's client stays open.
func (n *RedisNode) Close() error {
	if n.group != nil {
		return n.group.close(n.client)
	}
	if n.pool == nil {
		return nil
	}
	n.pool.close()
	return n.client.Close()
}

// isUsers reports whether the user has created the node's client.
func (n *RedisNode) isUsers() bool { return n.pool == nil && n.group == nil }

// Exec sends the batch as one pipeline. If the node has not cached a script, a second pipeline
// sends its text. If a call for many locks fails, Exec retries the locks one by one. An empty batch
// is sent as a PING.
func (n *RedisNode) Exec(ctx context.Context, batch *redisnode.Batch) error {
	kind := ordinaryCall
	if len(batch.Calls) == 0 && !batch.WantReplication {
		kind = probeCall
	}
	err := n.withConnection(ctx, kind, func(ctx context.Context, conn *connection) error {
		if kind == probeCall {
			return n.ping(ctx, conn)
		}
		return n.send(ctx, conn, batch)
	})
	if n.showsDemotion(batch) { // even if a later pipeline has failed
		n.leaveDemoted()
	}
	return err
}

// withConnection runs f on a ready connection. If that connection was closed while idle,
// withConnection runs f again on another connection.
func (n *RedisNode) withConnection(
	ctx context.Context, kind callKind, f func(context.Context, *connection) error,
) error {
	if n.pool == nil {
		return n.withUsersClient(ctx, f)
	}
	for {
		n.noticeSilence()
		conn, err := n.pool.get(ctx, kind)
		if err != nil {
			return n.Explain(err)
		}
		began := time.Now()
		n.unansweredSince.CompareAndSwap(nil, &began)
		conn.wire.warm.Store(began.Sub(conn.idleSince) < warmPeriod)
		err = conn.run(ctx, f)
		answered, predatesCall := conn.answered, conn.predatesCall
		loggedIn, pingErr := conn.isLoggedIn(), conn.pingErr
		n.pool.finish(conn, began, err)
		switch {
		case err == nil:
			n.trips.add(time.Since(began))
			n.unansweredSince.Store(nil)
		case errors.Is(err, errIdleClosed) && !answered:
			continue
		case !loggedIn && (diagnosis.ClosedByPeer(err) || errors.Is(err, errIdleClosed)):
			err = pingErr // before a login, Redis closes the connection at a long command
		case predatesCall && diagnosis.ClosedByPeer(err) && ctx.Err() == nil:
			err = &redisnode.StaleError{Err: err}
		}
		return err
	}
}

// withUsersClient runs f on a user's client, which chooses the connection itself.
func (n *RedisNode) withUsersClient(
	ctx context.Context, f func(context.Context, *connection) error,
) error {
	began := time.Now()
	if err := f(ctx, &connection{client: n.client, pipe: n.client.Pipeline()}); err != nil {
		return n.Explain(redisaddr.HideIn(err, n.addr()))
	}
	n.reached.Store(true)
	n.trips.add(time.Since(began))
	return nil
}

// noticeSilence reports an unanswered call to the pool when it is close to its timeout. Waiting for
// the timeout would be too late: the engine times out slightly before go-redis does, and sends the
// next request immediately.
func (n *RedisNode) noticeSilence() {
	since := n.unansweredSince.Load()
	if since != nil && time.Since(*since) > max(n.timeout*3/4, 2*n.RoundTrip()) {
		n.pool.overdue(*since)
	}
}

// Overdue implements Node.
func (n *RedisNode) Overdue(sentAt time.Time) {
	if n.pool != nil {
		n.pool.overdue(sentAt)
	}
}

// TakeConnectErr implements Node.
func (n *RedisNode) TakeConnectErr() error {
	if n.pool == nil {
		return nil
	}
	return n.pool.takeWarning()
}

// ping probes a node that has failed.
func (n *RedisNode) ping(ctx context.Context, conn *connection) error {
	pipe := conn.client.Pipeline() // batches use pipelines, which may have their own pool
	pipe.Ping(ctx)
	_, err := conn.exec(ctx, pipe)
	outOfTime := err != nil && ctx.Err() != nil
	if outOfTime && n.pool == nil && !n.connecting.Swap(true) {
		go n.connectInBackground()
	}
	return err
}

// connectInBackground makes a user's client connect, with the connect timeout. Some clients abort
// connecting at the shorter reply timeout, and would otherwise never get a connection.
func (n *RedisNode) connectInBackground() {
	defer n.connecting.Store(false)
	defer func() { _ = recover() }() // the next probe reports a panic in a user's hook
	ctx, cancel := context.WithTimeout(context.Background(), n.connectTimeout)
	defer cancel()
	pipe := n.client.Pipeline()
	pipe.Ping(ctx)
	_, _ = pipe.Exec(ctx)
}

// send sends the batch in as many pipelines as it needs.
func (n *RedisNode) send(ctx context.Context, conn *connection, batch *redisnode.Batch) error {
	batch.Replication = ""
	batch.ReplicationErr = nil
	batch.Servers = ""
	batch.Members = ""
	batch.SpansDatasets = false
	w := wireBufferFor(n)
	defer w.free()
	for nextCall := 0; ; {
		nextCall = w.pack(batch, nextCall)
		// Send at least one pipeline, which may hold only INFO, and then the retries.
		for first := true; first || len(w.messages) > 0; first = false {
			if err := n.pipeline(ctx, conn, batch, w); err != nil {
				return err
			}
			w.prepareRetries(batch)
		}
		if nextCall == len(batch.Calls) {
			return nil
		}
	}
}

// pipeline sends the messages, followed by INFO if the batch requests it. INFO describes only the
// server that ran this pipeline, because the next pipeline may reach another server.
func (n *RedisNode) pipeline(
	ctx context.Context, conn *connection, batch *redisnode.Batch, w *wireBuffer,
) error {
	w.commands = w.commands[:0]
	if n.needsLeadingPing() {
		w.commands = append(w.commands, redis.NewStringCmd(ctx, "ping"))
	}
	for _, m := range w.messages {
		w.commands = append(w.commands, w.write(ctx, batch, m))
	}
	queries := n.addQueries(ctx, batch, w)
	if err := conn.pipe.BatchProcess(ctx, w.commands...); err != nil {
		return err
	}
	commands, err := conn.exec(ctx, conn.pipe)
	if n.pool == nil && diagnosis.ClosedByPeer(err) {
		return cmp.Or(missingLogin(commands), err)
	}
	// Explain must see a group's missing login, in order to say which of the two it is.
	groupLacksLogin := n.group != nil && redisnode.HasCode(err, "NOAUTH")
	if isConnectionFailure(commands, err) || groupLacksLogin {
		return err
	}
	conn.answered = true
	for _, m := range w.messages {
		if err := m.read(batch); err != nil {
			return err
		}
	}
	n.readQueries(queries, batch)
	if n.pool == nil && queries.isRenamedOnlyInRead(batch.Record, w.commands) {
		batch.HookMissedKeys = true
	}
	return nil
}

// isConnectionFailure reports whether the error of a pipeline is not the reply to one of its
// commands. go-redis puts the error of a failed login into every command, so only the code shows
// such a failure here. Describe recognizes the others.
func isConnectionFailure(commands []redis.Cmder, err error) bool {
	if err == nil {
		return false
	}
	if !redisnode.IsErrorReply(err) {
		return true
	}
	refusedBeforeCommands := redisnode.HasCode(err, "WRONGPASS") || diagnosis.IsSentinelFailure(err)
	return refusedBeforeCommands || noneAnswered(commands)
}

// missingLogin returns the first reply that asks for a password, or nil.
func missingLogin(commands []redis.Cmder) error {
	for _, c := range commands {
		if redisnode.HasCode(c.Err(), "NOAUTH") {
			return c.Err()
		}
	}
	return nil
}

// noneAnswered reports whether the commands are untouched, as when a hook fails their pipeline.
func noneAnswered(commands []redis.Cmder) bool {
	for _, c := range commands {
		if c.Err() != nil {
			return false
		}
		switch c := c.(type) {
		case *redis.StringCmd:
			if c.Val() != "" {
				return false
			}
		case *redis.StringSliceCmd:
			if c.Val() != nil {
				return false
			}
		}
	}
	return true
}

// Connecting returns an error while the node is waiting for its first connection, and nil
// otherwise.
func (n *RedisNode) Connecting() error {
	if n.pool == nil {
		return nil
	}
	return n.pool.connectingError()
}

// Fresh reports whether a connection was made since the previous call of Fresh.
func (n *RedisNode) Fresh() bool { return n.newConnection.Load() && n.newConnection.Swap(false) }

// Listen opens a subscription on a separate connection.
func (n *RedisNode) Listen(onEvent func(redisnode.Event)) redisnode.Listener {
	return newRedisListener(n, onEvent)
}

func (n *RedisNode) String() string { return fmt.Sprintf("redis node %s", n.name) }
