package goredis

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// Describe fetches INFO, and the settings that INFO does not show.
func (n *RedisNode) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	var described redisinfo.ServerInfo
	var infoErr error
	err := n.withConnection(ctx, ordinaryCall, func(ctx context.Context, conn *connection) error {
		replies, err := readDescription(ctx, conn)
		if err != nil {
			return err
		}
		info, err := n.completeInfo(ctx, conn, replies.info)
		if err != nil {
			return err
		}
		described = redisinfo.ParseServerInfo(info.Val(), replies.replicas.Val())
		described.Sync = redisinfo.ParseSync(replies.aof.Val())
		infoErr = info.Err()
		if infoErr == nil && described.Info == "" {
			n.noReplID.Store(true)
		}
		return nil
	})
	if redisnode.IsErrorReply(err) {
		err = fault.Mark(err, fault.ErrRefusesAll)
	}
	if err != nil {
		return redisinfo.ServerInfo{}, err
	}
	n.failover.answeredBy(described.RunID)
	if described.Role == "slave" {
		n.leaveDemoted()
	}
	if redisnode.HasCode(infoErr, "NOAUTH") {
		infoErr = n.explainLogin(infoErr)
	}
	return described, infoErr
}

// A description holds the commands with which Describe asks a server about itself.
type description struct {
	info          *redis.StringCmd
	replicas, aof *redis.MapStringStringCmd
}

// readDescription asks a server about itself. It fails if the connection is broken or refused.
//
// If INFO and CONFIG get the same error, the server may lack both, or the login may have failed.
// They are then sent again together with PING, which gets that error only in the second case.
func readDescription(ctx context.Context, conn *connection) (description, error) {
	d, err := execDescription(ctx, conn, conn.client.Pipeline())
	if err != nil || !failedAlike(d.info, d.aof) || !redisnode.IsUnsupported(d.info.Err()) {
		return d, err
	}
	pipe := conn.client.Pipeline()
	ping := pipe.Ping(ctx)
	d, err = execDescription(ctx, conn, pipe)
	if err == nil && failedAlike(d.info, ping) {
		return d, ping.Err()
	}
	return d, err
}

// execDescription adds the commands of a description to a pipeline, and sends it.
func execDescription(
	ctx context.Context, conn *connection, pipe redis.Pipeliner,
) (description, error) {
	d := description{
		info:     pipe.Info(ctx, defaultSection),
		replicas: pipe.ConfigGet(ctx, "min-replicas-*"),
		aof:      pipe.ConfigGet(ctx, "*append*"), // Redis 6 takes one pattern per command
	}
	if commands, err := conn.exec(ctx, pipe); isConnectionFailure(commands, err) {
		return d, err
	}
	return d, nil
}

// failedAlike reports whether two commands have failed with the same text.
func failedAlike(a, b redis.Cmder) bool {
	return a.Err() != nil && b.Err() != nil && a.Err().Error() == b.Err().Error()
}
