package quorum

import (
	"context"
	"slices"

	"github.com/quorumlock/quorumlock/quorum/internal/member"
)

// ErrJoining is the error of every request to a node in Settings.Joining. The request is not sent.
var ErrJoining = member.ErrJoining

// Joining returns the nodes that count towards the size of a majority, but are never contacted.
func (e *Engine) Joining() Set { return e.settings.Joining }

// A JoiningNode stands in for the joining node of that name, and does no I/O.
type JoiningNode string

// Name returns the name of the node.
func (n JoiningNode) Name() string { return string(n) }

// Exec returns ErrJoining.
func (JoiningNode) Exec(context.Context, *Batch) error { return ErrJoining }

// Describe returns ErrJoining.
func (JoiningNode) Describe(context.Context) (ServerInfo, error) { return ServerInfo{}, ErrJoining }

// Fresh returns false.
func (JoiningNode) Fresh() bool { return false }

// Listen returns a Listener that never reports an event.
func (JoiningNode) Listen(func(Event)) Listener { return silentListener{} }

// Close does nothing.
func (JoiningNode) Close() error { return nil }

type silentListener struct{}

func (silentListener) Subscribe(string)   {}
func (silentListener) Unsubscribe(string) {}
func (silentListener) Close()             {}

// replaceJoining closes the joining nodes and replaces them with a JoiningNode, so that no code can
// contact them by mistake. It does not modify nodes.
func replaceJoining(nodes []Node, joining Set) []Node {
	nodes = slices.Clone(nodes)
	for i, node := range nodes {
		if joining.Has(i) {
			nodes[i] = JoiningNode(node.Name())
			_ = node.Close() // it has no connection that could fail to close
		}
	}
	return nodes
}
