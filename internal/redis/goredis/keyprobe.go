package goredis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

var errProbeStopped = errors.New("a hook did not pass the command on")

// MissesScriptKeys implements Node.
func (n *RedisNode) MissesScriptKeys(ctx context.Context, key string) (bool, error) {
	if !n.isUsers() {
		return false, nil
	}
	plain, script, err := keysAfterHooks(ctx, n.client, key)
	return err == nil && plain != script, err
}

// MissesScriptKeys implements Node. Scripts pass the hooks of the client for one primary, and
// bypass those of the ClusterClient itself.
func (n *ClusterNode) MissesScriptKeys(ctx context.Context, key string) (bool, error) {
	if n.users == nil {
		return false, nil
	}
	server, err := n.router.server(ctx)
	if err != nil {
		return false, err
	}
	plain, script, err := keysAfterHooks(ctx, server.client, key)
	if err != nil || plain != script {
		return err == nil, err
	}
	// A ClusterClient has no copy that could take a keyRecorder. An ended context stops the command
	// instead, after the hooks have changed its arguments.
	ended, cancel := context.WithCancel(ctx)
	cancel()
	plain = fmt.Sprint(n.users.Set(ended, key, "", time.Second).Args()[1])
	return plain != key && plain != script, nil
}

// keysAfterHooks returns what the hooks of a client make of a key: in a SET of the program, and in
// a script of a batch.
func keysAfterHooks(
	ctx context.Context, client *redis.Client, key string,
) (plain, script string, err error) {
	conn := client.Conn() // has a copy of the hooks, and takes no connection before it sends
	defer conn.Close()
	var got keyRecorder
	conn.AddHook(&got)
	conn.Set(ctx, key, "", time.Second)
	pipe := conn.Pipeline()
	_ = pipe.Process(ctx, redis.NewStringCmd(ctx, "eval", "return ''", keyCounts[1], key))
	_, _ = pipe.Exec(ctx)
	if got.plain == "" || got.script == "" {
		return "", "", errProbeStopped
	}
	return got.plain, got.script, nil
}

// A keyRecorder is the last hook of a client. It records keys, and passes no command on.
type keyRecorder struct{ plain, script string }

func (r *keyRecorder) record(cmd redis.Cmder) {
	switch args := cmd.Args(); cmd.Name() {
	case "set":
		r.plain = fmt.Sprint(args[1])
	case "eval":
		r.script = fmt.Sprint(args[3])
	}
}

// DialHook implements redis.Hook.
func (*keyRecorder) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessHook implements redis.Hook.
func (r *keyRecorder) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(_ context.Context, cmd redis.Cmder) error {
		r.record(cmd)
		return nil
	}
}

// ProcessPipelineHook implements redis.Hook.
func (r *keyRecorder) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(_ context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			r.record(cmd)
		}
		return nil
	}
}
