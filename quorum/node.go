package quorum

import (
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// A node, what is sent to it, and what it answers. Package internal/redisnode describes them.
type (
	Node      = redisnode.Node
	RedisNode = redisnode.RedisNode
	Batch     = redisnode.Batch
	Call      = redisnode.Call
	Command   = redisnode.Command
	Common    = redisnode.Common
	Facts     = redisnode.Facts
	Listener  = redisnode.Listener
	Heard     = redisnode.Heard
	HeardKind = redisnode.HeardKind
)

// What a Listener hears.
const (
	Subscribed = redisnode.Subscribed
	Published  = redisnode.Published
	Broken     = redisnode.Broken
)

// Dial makes a node of an address: host:port, redis://, rediss:// or unix://. It does not connect.
// The node may take as long as timeout for an answer.
func Dial(addr string, timeout time.Duration) (*RedisNode, error) {
	return redisnode.Dial(addr, timeout)
}

// Wrap makes a node of a client that the user made and still owns.
func Wrap(client *redis.Client, name string, timeout time.Duration) *RedisNode {
	return redisnode.Wrap(client, name, timeout)
}

// CheckAddr says what is wrong with an address, without connecting.
func CheckAddr(addr string) error { return redisnode.CheckAddr(addr) }

// SameAddr reports whether two addresses lead to the same place by their text.
func SameAddr(a, b string) bool { return redisnode.SameAddr(a, b) }

// AddrName is an address as it is shown: without credentials.
func AddrName(addr string) string { return redisnode.AddrName(addr) }

// Mute stops go-redis from writing to standard error in this process.
func Mute() { redisnode.Mute() }
