package redlock

import (
	"context"
	"errors"
	"slices"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
)

// Admit makes nodes vote at once instead of after MaxTTL. It is for an operator who knows that they
// are new, or hold no forgotten lock for another reason. Do not call it in start-up code: if a node
// has forgotten a lock that somebody still holds, two clients can then hold it. Fencing tokens go
// on growing either way.
//
// Nodes are named as in Config.Addrs, or as errors show them. Without names all nodes are admitted.
//
// It blocks until the nodes have answered, at most NodeTimeout, or until ctx ends. The error joins
// a NodeError for each node that was not admitted; the others were.
func (c *Client) Admit(ctx context.Context, nodes ...string) error {
	if !c.made() {
		return during("admit", "", errNotMade)
	}
	if ctx == nil {
		return during("admit", "", invalid("the context is nil"))
	}
	if err := ctx.Err(); err != nil {
		return &RoundError{Op: "admit", kinds: []error{err}}
	}
	if c.isClosed() {
		return &RoundError{Op: "admit", kinds: []error{ErrClosed}}
	}
	var which quorum.Set
	var faults []error
	if len(nodes) == 0 {
		which = 1<<c.engine.Nodes() - 1
	}
	for _, name := range nodes {
		found := c.nodesAt([]string{name})
		if i := slices.Index(c.nodeNames(), name); i >= 0 {
			found = 1 << i
		}
		if found == 0 {
			faults = append(faults, during("admit", "",
				invalid("%s is not one of the nodes %q", safetext.Quoted(quorum.AddrName(name)), c.nodeNames())))
		}
		which |= found
	}
	if len(faults) > 0 {
		return errors.Join(faults...)
	}
	for _, err := range c.engine.Admit(ctx, which) {
		node := &NodeError{Node: c.engine.NodeName(err.Node), Op: "admit", Err: explain(err.Err)}
		faults = append(faults, node)
	}
	return errors.Join(faults...)
}

func (c *Client) nodeNames() (names []string) {
	for i := range c.engine.Nodes() {
		names = append(names, c.engine.NodeName(i))
	}
	return names
}

func (c *Client) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}
