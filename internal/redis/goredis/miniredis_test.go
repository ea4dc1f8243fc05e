package goredis

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
)

func TestOnlyOtherServersWithoutTheDefaultSectionGetABareInfo(t *testing.T) {
	t.Parallel()
	for name, reply := range map[string]string{
		"miniredis":      "",
		"an empty reply": "$0\r\n\r\n",
		"an error":       "-ERR unknown section\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mini := miniredis.RunT(t)
			var gotBare atomic.Bool
			mini.Server().SetPreHook(func(peer *server.Peer, command string, args ...string) bool {
				switch {
				case command != "INFO" || (len(args) > 0 && reply == ""):
					return false
				case len(args) > 0:
					peer.WriteRaw(reply)
				default:
					gotBare.Store(true)
					peer.WriteBulk("role:master\r\nrun_id:abc\r\n")
				}
				return true
			})
			client := redis.NewClient(&redis.Options{Addr: mini.Addr(), ReadTimeout: time.Minute})
			defer client.Close()
			node := Wrap(client, "node", time.Minute)
			info, err := node.Describe(t.Context())
			if want := reply == ""; node.IsTestServer() != want || gotBare.Load() == want {
				t.Errorf("IsTestServer: %v, bare INFO: %v", node.IsTestServer(), gotBare.Load())
			}
			if reply != "" && (err != nil || info.RunID != "abc") {
				t.Errorf("got %+v, %v; want the reply to the bare INFO", info, err)
			}
		})
	}
}
