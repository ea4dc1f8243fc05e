package command

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// ListsParams are the arguments of lists.lua. With a zero Name the command writes nothing.
type ListsParams struct {
	Name           string // for the node, in case it has none
	Field, Details string // the client's list; "" if it has none to record
	Date           time.Duration
	Lifetime       time.Duration
	Standing       script.Standing
}

// Lists returns the command that records the client's list of nodes and reads all lists.
func (b *Builder) Lists(p ListsParams) *script.Command {
	key := b.Keys.Lock(keyspace.Lists)
	return New(script.Lists, key,
		key, p.Name, p.Field, p.Date.Milliseconds(), p.Details, CeilMillis(p.Lifetime),
		p.Standing.State, p.Standing.At.Microseconds(), p.Standing.Rival)
}

// DataKeys are the keys that FindKeys looks for, without the prefix. Every client with the restart
// guard leaves the first on each node that it reaches.
var DataKeys = [...]string{
	keyspace.Node, keyspace.Jobs, keyspace.Control, keyspace.Lists,
}

// FindKeys returns the command that reports which of DataKeys exist.
func (b *Builder) FindKeys() *script.Command {
	var keys []any
	for _, name := range DataKeys {
		keys = append(keys, b.Keys.Lock(name))
	}
	return New(script.FindKeys, b.Keys.Node(), keys...)
}
