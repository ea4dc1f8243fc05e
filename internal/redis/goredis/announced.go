package goredis

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

const (
	announcedNote   = "which the Redis Cluster announces as the primary"
	announcedAdvice = ". If clients cannot reach that address, set cluster-announce-ip and" +
		" cluster-announce-port on each member"
)

// Explain adds the address of the primary to a failure of the node, if the node knows that address
// only from the cluster. The node's name is the configured address, which may well answer.
func (n *ClusterNode) Explain(err error) error {
	server := n.router.primary.Load()
	if server != nil {
		err = server.Explain(err)
	}
	return n.explainAt(server, err)
}

func (n *ClusterNode) explainAt(server *RedisNode, err error) error {
	announced := server != nil && server.name == "" // only the configured address has a name
	if !announced || errors.Is(err, redisnode.ErrAnnounced) {
		return err
	}
	if err == context.DeadlineExceeded || err == context.Canceled {
		err = fault.ErrTimeout // the text would be mistaken for the caller's deadline
	}
	advice := announcedAdvice
	if n.reached.Load() == server || redisnode.IsErrorReply(err) {
		advice = ""
	}
	err = fmt.Errorf("%w (at %s, %s%s)", err, redisaddr.Name(server.addr()), announcedNote, advice)
	return fault.Mark(err, redisnode.ErrAnnounced)
}
