package command

import (
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// NodeKey returns the key ql:node as an argument for go-redis, converted once.
func (b *Builder) NodeKey() any { return b.nodeKey }

// Sweep returns the command that deletes a page of a node's expired spares.
func (b *Builder) Sweep() *script.Command {
	return New(script.Sweep, b.nodeKey.(string), b.nodeKey)
}

// Free returns the command that deletes a lock and its spare, if the lock has this owner token.
func (b *Builder) Free(name, token string) *script.Command {
	key := b.Keys.Lock(name)
	return New(script.Free, key, key, b.Keys.Queue(name), b.nodeKey, token, "0", "")
}
