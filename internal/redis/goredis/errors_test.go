package goredis

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestATimeoutNamesTheAnnouncedAddressOnce(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"}) // never used
	defer client.Close()
	node, server := &ClusterNode{}, Wrap(client, "", time.Minute)
	err := node.explainAt(server, redisnode.AsTimeout(node.explainAt(server, os.ErrDeadlineExceeded)))
	if got := strings.Count(err.Error(), announcedNote); got != 1 {
		t.Errorf("got %q, want the address once", err)
	}
}

func TestAnOpaqueErrorShowsAClosedClientButNoReply(t *testing.T) {
	t.Parallel()
	err := redisnode.OpaqueError{Cause: errors.Join(redis.ErrClosed, redis.Nil)}
	closed, reply := errors.Is(err, redis.ErrClosed), redisnode.IsErrorReply(err)
	if !closed || reply {
		t.Errorf("closed: %v, an error reply: %v; want only the former", closed, reply)
	}
}
