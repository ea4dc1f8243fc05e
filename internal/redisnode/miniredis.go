package redisnode

import (
	"context"
	"strings"

	"github.com/redis/go-redis/v9"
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
		return info, nil
	case err != nil && err.Error() == "section (default) is not supported":
		n.miniredis.Store(true)
		return info, nil
	}
	switch replyCode(info.Err()) {
	case "NOPERM", "NOAUTH", "WRONGPASS", "LOADING", "BUSY": // a bare INFO would fail too
		return info, nil
	}
	pipe := conn.client.Pipeline()
	bare := pipe.Info(ctx)
	if _, err := pipe.Exec(ctx); err != nil && (!IsErrorReply(err) || bare.Err() == nil) {
		return nil, err
	}
	return bare, nil
}

// IsMiniredis reports whether Describe has recognized the node's server as miniredis.
func IsMiniredis(node Node) bool {
	server, _ := node.(*RedisNode)
	if cluster, ok := node.(*ClusterNode); ok {
		server = cluster.router.primary.Load()
	}
	return server != nil && server.miniredis.Load()
}
