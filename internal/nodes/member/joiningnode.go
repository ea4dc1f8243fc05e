package member

import (
	"context"
	"slices"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A JoiningNode stands in for a joining node, and does no I/O.
type JoiningNode struct {
	redisnode.Defaults
	name string
}

// NewJoiningNode returns the stand-in for the node of that name.
func NewJoiningNode(name string) JoiningNode { return JoiningNode{name: name} }

// Name returns the name of the node.
func (n JoiningNode) Name() string { return n.name }

// Exec returns ErrJoining.
func (JoiningNode) Exec(context.Context, *redisnode.Batch) error { return ErrJoining }

// Describe returns ErrJoining.
func (JoiningNode) Describe(context.Context) (redisinfo.ServerInfo, error) {
	return redisinfo.ServerInfo{}, ErrJoining
}

// Fresh returns false.
func (JoiningNode) Fresh() bool { return false }

// Listen returns a Listener that never reports an event.
func (JoiningNode) Listen(func(redisnode.Event)) redisnode.Listener { return silentListener{} }

// Close does nothing.
func (JoiningNode) Close() error { return nil }

type silentListener struct{}

func (silentListener) Subscribe(string)   {}
func (silentListener) Unsubscribe(string) {}
func (silentListener) Close()             {}

// replaceJoining closes the joining nodes and replaces them with a JoiningNode, so that no code can
// contact them by mistake. It does not modify nodes.
func replaceJoining(nodes []redisnode.Node, joining vote.Set) []redisnode.Node {
	nodes = slices.Clone(nodes)
	for i, node := range nodes {
		if joining.Has(i) {
			nodes[i] = NewJoiningNode(node.Name())
			_ = node.Close() // it has no connection that could fail to close
		}
	}
	return nodes
}
