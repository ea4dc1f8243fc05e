package goredis

import (
	"errors"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestDescribeTellsAFailedLoginFromARefusalOfInfo(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		refused map[string]bool
		all     bool
	}{
		"the login":       {refused: map[string]bool{"SELECT": true}, all: true},
		"INFO and CONFIG": {refused: map[string]bool{"INFO": true, "CONFIG": true}},
	} {
		s := miniredis.RunT(t)
		s.Server().SetPreHook(func(peer *server.Peer, command string, _ ...string) bool {
			if c.refused[command] {
				peer.WriteError("ERR unsupported command")
			}
			return c.refused[command]
		})
		client := redis.NewClient(&redis.Options{Addr: s.Addr(), DB: 1})
		defer client.Close()
		dialed, err := Dial("redis://"+s.Addr()+"/1", time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		defer dialed.Close()
		for _, node := range []*RedisNode{dialed, Wrap(client, "own", time.Minute)} {
			_, err := node.Describe(t.Context())
			if !redisnode.IsErrorReply(err) || errors.Is(err, fault.ErrRefusesAll) != c.all {
				t.Errorf("%v refuses %s: got %v, want ErrRefusesAll: %v", node, name, err, c.all)
			}
		}
	}
}
