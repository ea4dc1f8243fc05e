package redsyncpool

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-redsync/redsync/v4/redis"
	goredis "github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// Pools returns a pool for each node of the client, in their order, to be passed to redsync.New. It
// does not connect. Any number of goroutines may use the pools, until the client is closed.
// Commands end with their contexts, as New says.
//
// The names of redsync's locks are the keys as they are, without redlock's Config.Prefix. If the
// client has no Redis nodes, as in tests with redlocktest, or is nil, every use of a pool fails
// with an error that says so.
func Pools(c *redlock.Client) []redis.Pool {
	engine := bridge.Open(c).Engine
	if engine == nil {
		return []redis.Pool{noPool{
			errors.New("redsyncpool: the client is nil, or was not created by redlock.New")}}
	}
	pools := make([]redis.Pool, engine.Nodes())
	for i := range pools {
		if node, ok := engine.Node(i).(*quorum.RedisNode); ok {
			pools[i] = pool{node.Client()}
		} else {
			pools[i] = noPool{fmt.Errorf("redsyncpool: node %s is not a Redis server", engine.NodeName(i))}
		}
	}
	return pools
}

// A noPool is a node that redsync cannot ask.
type noPool struct{ why error }

func (p noPool) Get(context.Context) (redis.Conn, error) { return nil, p.why }

// New is like Pools, for programs that have no redlock.Client yet. Pass the clients that will later
// go into redlock's Config.Clients, one for each independent node. They stay open and yours. If
// clients are nil or given twice, one error names them all.
//
// A command returns when its context ends, whatever time-outs and retries the client has. redsync
// bounds its rounds by contexts, and a go-redis client with default options ignores them while it
// waits for an answer. The node may still carry out a command that was given up.
func New(clients ...*goredis.Client) ([]redis.Pool, error) {
	var faults []error
	if len(clients) == 0 {
		faults = append(faults, errors.New("redsyncpool: no client"))
	}
	pools := make([]redis.Pool, len(clients))
	for i, client := range clients {
		if client == nil {
			faults = append(faults, fmt.Errorf("redsyncpool: client %d is nil", i+1))
		}
		for j, other := range clients[:i] {
			if client != nil && client == other {
				faults = append(faults, fmt.Errorf(
					"redsyncpool: clients %d and %d are the same; it would vote twice", j+1, i+1))
			}
		}
		pools[i] = pool{client}
	}
	if len(faults) > 0 {
		return nil, errors.Join(faults...)
	}
	return pools, nil
}

// A pool is one node, as redsync wants it.
type pool struct{ client *goredis.Client }

// Get does not block: go-redis has its own pool below. Without a context, as redsync allows, the
// client's time-outs are the only bound.
func (p pool) Get(ctx context.Context) (redis.Conn, error) {
	if ctx == nil {
		ctx = context.Background()
	}
	return &conn{client: p.client, ctx: ctx}, nil
}

// A conn is a node for the span of one context.
type conn struct {
	client *goredis.Client
	ctx    context.Context
}

func (c *conn) Get(name string) (string, error) {
	value, err := bounded(c.ctx, func() (string, error) { return c.client.Get(c.ctx, name).Result() })
	return value, orNil(err)
}

func (c *conn) Set(name, value string) (bool, error) {
	reply, err := bounded(c.ctx, func() (string, error) {
		return c.client.Set(c.ctx, name, value, 0).Result()
	})
	return reply == "OK", err
}

// SetNX is a whole SET NX PX and not go-redis' SetNX, which says seconds (EX) where it can: this is
// the command that redlock's scripts use, and docs/protocol.md tells.
func (c *conn) SetNX(name, value string, expiry time.Duration) (bool, error) {
	if expiry < time.Millisecond {
		return false, fmt.Errorf("redsyncpool: expiry %v: must be at least 1 ms", expiry)
	}
	reply, err := bounded(c.ctx, func() (string, error) {
		return c.client.Do(c.ctx, "set", name, value, "px", expiry.Milliseconds(), "nx").Text()
	})
	return reply == "OK", orNil(err)
}

func (c *conn) PTTL(name string) (time.Duration, error) {
	return bounded(c.ctx, func() (time.Duration, error) { return c.client.PTTL(c.ctx, name).Result() })
}

// Eval sends the script's hash, and its text where the node does not know that, as after a restart
// or SCRIPT FLUSH.
func (c *conn) Eval(script *redis.Script, keysAndArgs ...any) (any, error) {
	keys, args, err := split(script.KeyCount, keysAndArgs)
	if err != nil {
		return nil, err
	}
	value, err := bounded(c.ctx, func() (any, error) {
		value, err := c.client.EvalSha(c.ctx, script.Hash, keys, args...).Result()
		if err != nil && strings.HasPrefix(err.Error(), "NOSCRIPT") {
			return c.client.Eval(c.ctx, script.Src, keys, args...).Result()
		}
		return value, err
	})
	return value, orNil(err)
}

// split takes the keys from the front. Of a script that was made with a negative count, the caller
// gives the count first.
func split(count int, keysAndArgs []any) (keys []string, args []any, err error) {
	if count < 0 {
		given, ok := 0, false
		if len(keysAndArgs) > 0 {
			given, ok = keysAndArgs[0].(int)
		}
		if !ok || given < 0 {
			return nil, nil, errors.New("redsyncpool: a script without a key count needs it as the first argument")
		}
		count, keysAndArgs = given, keysAndArgs[1:]
	}
	if count > len(keysAndArgs) {
		return nil, nil, fmt.Errorf("redsyncpool: %d keys for a script of %d", len(keysAndArgs), count)
	}
	for _, key := range keysAndArgs[:count] {
		name, ok := key.(string)
		if !ok {
			return nil, nil, fmt.Errorf("redsyncpool: a key is a %T, want a string", key)
		}
		keys = append(keys, name)
	}
	return keys, keysAndArgs[count:], nil
}

// ScriptLoad puts the script into the node's cache, and fills in its hash if it has none, as
// redsync's own pools do. Do not share such a script with other goroutines before that.
func (c *conn) ScriptLoad(script *redis.Script) error {
	hash, err := bounded(c.ctx, func() (string, error) {
		return c.client.ScriptLoad(c.ctx, script.Src).Result()
	})
	if err == nil && script.Hash == "" { // redsync's own scripts have one, and are shared
		script.Hash = hash
	}
	return err
}

// Close has nothing to do: connections are go-redis' own.
func (c *conn) Close() error { return nil }

// orNil: redsync wants an empty value where Redis says nil.
func orNil(err error) error {
	if errors.Is(err, goredis.Nil) {
		return nil
	}
	return err
}

// bounded runs a command and returns when it has an answer or ctx is done. The goroutine ends with
// the client's own time-outs and retries, or when the client is closed.
func bounded[T any](ctx context.Context, command func() (T, error)) (T, error) {
	type answer struct {
		value T
		err   error
	}
	var none T
	if err := ctx.Err(); err != nil {
		return none, err
	}
	if ctx.Done() == nil {
		return command()
	}
	got := make(chan answer, 1)
	go func() {
		value, err := command()
		got <- answer{value, err}
	}()
	select {
	case a := <-got:
		return a.value, a.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
