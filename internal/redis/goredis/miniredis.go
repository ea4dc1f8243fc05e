package goredis

import (
	"context"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// defaultSection is what Describe asks INFO for. In Redis it equals a bare INFO, which makes a
// miniredis panic if it is closing.
const defaultSection = "default"

// completeInfo examines the reply to INFO default. It recognizes miniredis by its error, and sends
// a bare INFO to any other server that lacks the section. The error says that the node could not be
// reached.
func (n *RedisNode) completeInfo(
	ctx context.Context, conn *connection, info *redis.StringCmd,
) (*redis.StringCmd, error) {
	switch err := info.Err(); {
	case err == nil && strings.Contains(info.Val(), ":"): // an unknown section has no fields
		n.testServer.Store(false)
		return info, nil
	case err != nil && err.Error() == "section (default) "+redisnode.UnknownSection:
		n.testServer.Store(true)
		return info, nil
	}
	switch redisnode.ReplyCode(info.Err()) {
	case "NOPERM", "NOAUTH", "LOADING", "BUSY": // a bare INFO would fail too
		return info, nil
	}
	pipe := conn.client.Pipeline()
	bare := pipe.Info(ctx)
	_, err := conn.exec(ctx, pipe)
	if err != nil && (!redisnode.IsErrorReply(err) || bare.Err() == nil) {
		return nil, err
	}
	return bare, nil
}

// IsTestServer implements Node.
func (n *RedisNode) IsTestServer() bool { return n.testServer.Load() }

// IsTestServer implements Node.
func (n *ClusterNode) IsTestServer() bool {
	server := n.router.primary.Load()
	return server != nil && server.IsTestServer()
}
