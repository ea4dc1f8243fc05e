package member

import (
	"context"
	"slices"

	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// NodeData says whether clients with the group's prefix have left data on a node.
type NodeData struct {
	Keys []string // those of the library's per-node keys that exist, without the prefix
	Err  error    // why the node did not answer
}

// FindData looks on each node for the keys that exist once per node, such as ql:node. It writes
// nothing. It blocks until all nodes have answered, for at most NodeTimeout, or until ctx ends. The
// result has one element for each node.
func (g *Group) FindData(ctx context.Context) []NodeData {
	all := make([]NodeData, len(g.members))
	commands := slices.Repeat([]*script.Command{g.commands.FindKeys()}, len(g.members))
	for i, answer := range g.ExecAside(ctx, commands) {
		if answer.Err != nil {
			all[i].Err = answer.Err
			continue
		}
		exists, err := script.ParseFindKeys(answer.Reply)
		all[i].Err = err
		for k, found := range exists {
			if found {
				all[i].Keys = append(all[i].Keys, command.DataKeys[k])
			}
		}
	}
	return all
}
