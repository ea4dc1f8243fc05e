package goredis

import (
	"context"
	"errors"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// serverQueries are the commands at the end of a pipeline that describe the server that ran it.
// Those that the batch does not need are nil.
type serverQueries struct{ members, serverCount, replication, serverInfo *redis.StringCmd }

// addQueries appends the queries that the batch requests to the commands of w.
func (n *RedisNode) addQueries(
	ctx context.Context, batch *redisnode.Batch, w *wireBuffer,
) (q serverQueries) {
	add := func(args ...any) *redis.StringCmd {
		cmd := redis.NewStringCmd(ctx, args...)
		w.commands = append(w.commands, cmd)
		return cmd
	}
	if batch.WantMembers {
		q.members = add("cluster", "nodes")
	}
	if batch.Record != "" {
		q.serverCount = add("hget", batch.Record, "servers")
	}
	if batch.WantReplication {
		q.replication = add("info", "replication")
		if n.noReplID.Load() {
			q.serverInfo = add("info", "server")
		}
	}
	return q
}

// readQueries stores the replies to the queries in the batch.
func (n *RedisNode) readQueries(q serverQueries, batch *redisnode.Batch) {
	if q.replication != nil {
		info, err := n.readInfo(q.replication, q.serverInfo)
		recordReplication(batch, info, err)
	}
	if q.serverCount != nil {
		batch.Servers = q.serverCount.Val()
	}
	if q.members != nil {
		batch.Members = q.members.Val()
	}
}

// isRenamedOnlyInRead reports whether a hook has renamed the key of serverCount, while a script of
// the same pipeline still has that key.
func (q serverQueries) isRenamedOnlyInRead(key string, pipeline []redis.Cmder) bool {
	if q.serverCount == nil {
		return false
	}
	if sent, ok := q.serverCount.Args()[1].(string); !ok || sent == key {
		return false
	}
	return slices.ContainsFunc(pipeline, func(c redis.Cmder) bool {
		return slices.Contains(c.Args(), any(key))
	})
}

// readInfo returns INFO replication, followed by INFO server if it has no master_replid.
// serverInfoCmd is nil if the pipeline did not ask for that section; then the next pipeline does.
func (n *RedisNode) readInfo(replication, serverInfoCmd *redis.StringCmd) (string, error) {
	info, err := replication.Result()
	if err != nil {
		return "", err
	}
	hasID := redisinfo.HasReplID(info)
	if askedForServer := serverInfoCmd != nil; hasID == askedForServer {
		n.noReplID.Store(!hasID) // this pipeline guessed wrong, so change the next one
	}
	switch {
	case hasID:
		return info, nil
	case serverInfoCmd == nil:
		return "", errors.New("master_replid is missing; the next request uses run_id")
	}
	return info + "\r\n" + serverInfoCmd.Val(), serverInfoCmd.Err()
}

// recordReplication stores the INFO of one pipeline. If the batch expects a replication ID, an INFO
// that failed or shows another ID is never overwritten by a later one.
func recordReplication(b *redisnode.Batch, info string, err error) {
	if b.ReplicationErr != nil && b.Identity != "" {
		return
	}
	if b.Replication != "" && b.Identity != "" {
		was := redisinfo.ParseReplication(b.Replication)
		if was.Role != "master" || was.Identity != b.Identity {
			b.SpansDatasets = b.SpansDatasets || redisinfo.ParseReplication(info).Identity != was.Identity
			return
		}
	}
	b.Replication = info
	b.ReplicationErr = err
}
