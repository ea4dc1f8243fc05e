package jobcommand

import (
	"github.com/quorumlock/quorumlock/internal/protocol/command"
)

// A Builder makes the commands of one client's jobs. Its methods may be called concurrently.
type Builder struct {
	Keys Keys

	locks *command.Builder

	// Arguments that are the same in all commands of the client.
	nodeKey    any
	controlKey any

	claims  command.CommonCache[claimParams]
	commits command.CommonCache[CommitParams]
}

// NewBuilder returns a Builder for the client whose commands about locks come from locks.
func NewBuilder(locks *command.Builder) *Builder {
	keys := Keys{locks.Keys}
	return &Builder{Keys: keys, locks: locks, nodeKey: locks.NodeKey(), controlKey: keys.Control()}
}
