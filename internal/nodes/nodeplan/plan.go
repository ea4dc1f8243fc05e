package nodeplan

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// MaxNodes is the length of the longest list that Plan accepts.
const MaxNodes = 7

// A List holds the fields of redlock.Config that name the nodes.
type List struct{ Addrs, Joining []string }

// On returns the nodes that clients use: those of Addrs that are not joining.
func (l List) On() []string { return Without(l.Addrs, l.Joining) }

// A Deploy is one rolling deploy of a list. The operator's actions come first, in the order of the
// fields. They begin when the previous deploy is complete: no client with an earlier list is left,
// and each node that is not joining votes and has the pauses.
type Deploy struct {
	List
	// Empty lists the nodes that this deploy switches on, and that must have no data.
	Empty []string
	// Admit lists the new nodes that must vote from the start of the deploy.
	Admit []string
	// Reset lists the nodes that need a new dataset. The operator deletes the key ql:node on one
	// node at a time, and waits until the node votes again.
	Reset []string
	// Pauses means that no node is spare during a reset, so no lock is granted for MaxTTL.
	Pauses bool
}

const placeholderPrefix = "unix:///placeholder-"

// IsPlaceholder reports whether Plan made up the address. A placeholder raises the size of a
// majority. It is always joining, so no client connects to it.
func IsPlaceholder(addr string) bool { return strings.HasPrefix(addr, placeholderPrefix) }

// Plan returns the deploys that lead from a list to the nodes in to, or none if the list has those
// nodes already. In each deploy a majority votes from the start. down names nodes of from that are
// dead; the plan does not rely on them. Addresses are equal only if their texts are.
//
// If from has joining nodes, Plan assumes that they may have been on before. So it also finds the
// way back from any point of another plan. Its errors contain no address.
func Plan(from List, to []string, down ...string) ([]Deploy, error) {
	if err := validate(from, to); err != nil {
		return nil, err
	}
	if len(from.Joining) == 0 && len(from.Addrs) == len(to) && len(Without(to, from.Addrs)) == 0 {
		return nil, nil
	}
	c := newChange(from, to, down)
	switch {
	case !c.start().hasQuorum(^c.down):
		return nil, errors.New("no majority of the present nodes is up; bring one back, or stop" +
			" all clients and change the list while none runs")
	case !c.target.hasQuorum(^c.down):
		return nil, errors.New("no majority of the target nodes is up; replace the dead nodes too")
	}
	stages := c.search()
	if stages == nil {
		return nil, errors.New("found no safe order of deploys; change fewer nodes at once, and" +
			" replace dead nodes first")
	}
	return c.deploys(stages), nil
}

func validate(from List, to []string) error {
	var faults []error
	check := func(which string, addrs []string, limit int) {
		if len(addrs) == 0 || len(addrs) > limit {
			faults = append(faults, fmt.Errorf("the %s list has %d nodes; it needs 1 to %d", which,
				len(addrs), limit))
		}
		if len(slices.Compact(slices.Sorted(slices.Values(addrs)))) < len(addrs) {
			faults = append(faults, fmt.Errorf("the %s list has a node twice", which))
		}
	}
	limit := MaxNodes
	if len(from.Joining) > 0 {
		limit = maxSize // a list of another plan
	}
	check("present", from.Addrs, limit)
	check("target", to, MaxNodes)
	if len(Without(from.Joining, from.Addrs)) > 0 {
		faults = append(faults, errors.New("a joining node is not in the present list"))
	}
	if slices.ContainsFunc(from.On(), IsPlaceholder) ||
		slices.ContainsFunc(to, IsPlaceholder) {
		faults = append(faults, errors.New("a placeholder can only be a joining node"))
	}
	return errors.Join(faults...)
}

// Without returns the addresses of all that are not in some.
func Without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(a string) bool {
		return slices.Contains(some, a)
	})
}

// deploys gives the nodes of a plan their addresses.
func (c *change) deploys(stages []stage) []Deploy {
	var all []Deploy
	for i := len(c.past); i < len(stages); i++ {
		s, previous := stages[i], stages[i-1]
		d := Deploy{List: c.list(s), Admit: c.names(s.admit), Reset: c.names(s.reset),
			Pauses: s.pauses(previous, c.down)}
		if !c.isEarly(i) {
			d.Empty = c.names(s.on &^ previous.on)
		}
		all = append(all, d)
	}
	return all
}

// list returns the addresses of a stage. Its joining nodes are those that come on next, followed by
// placeholders.
func (c *change) list(s stage) List {
	if s.on == c.target.on && s.off == 0 {
		return List{Addrs: slices.Clone(c.to)}
	}
	joining := c.names(c.target.on &^ s.on)
	for i := 1; len(joining) < s.off; i++ {
		joining = append(joining, placeholderPrefix+strconv.Itoa(i))
	}
	joining = joining[:s.off:s.off]
	return List{Addrs: append(c.names(s.on), joining...), Joining: joining}
}

func (c *change) names(nodes vote.Set) (addrs []string) {
	for i := range nodes.All() {
		addrs = append(addrs, c.addrs[i])
	}
	return addrs
}
