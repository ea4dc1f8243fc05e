package fakenode

import "github.com/quorumlock/quorumlock/internal/redis/redisnode"

// Connected wraps links so that a client treats them as real servers. The client then does all its
// background work, such as health checks and polls, which it leaves out on in-memory nodes. That
// work keeps virtual time running, so close the client before its bubble ends.
func Connected(links []redisnode.Node) []redisnode.Node {
	nodes := make([]redisnode.Node, len(links))
	for i, link := range links {
		nodes[i] = connected{link}
	}
	return nodes
}

type connected struct{ redisnode.Node }

var _ redisnode.Connector = connected{}

// Connecting returns nil, because a link needs no time to connect.
func (connected) Connecting() error { return nil }
