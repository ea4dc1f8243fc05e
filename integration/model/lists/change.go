package lists

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/nodes/nodeplan"
)

// A set holds nodes. Bit 0 is node A.
type set uint16

const (
	letters  = "ABCDEFGHIJKLMNOP"
	allNodes = ^set(0)
)

func (s set) len() int { return bits.OnesCount16(uint16(s)) }

func (s set) String() (text string) {
	for i := range letters {
		if s&(1<<i) != 0 {
			text += letters[i : i+1]
		}
	}
	return text
}

// setOf returns the nodes with the given letters. It leaves out placeholders.
func setOf(addrs []string) (s set) {
	for _, addr := range addrs {
		if !nodeplan.IsPlaceholder(addr) {
			s |= 1 << strings.Index(letters, addr)
		}
	}
	return s
}

// A Change is a sequence of deploys. The first is the list with which the clients start.
type Change []nodeplan.Deploy

// listOf reads a list with one letter for each node. Joining nodes are in lower case.
func listOf(text string) (l nodeplan.List) {
	for letter := range strings.SplitSeq(text, "") {
		addr := strings.ToUpper(letter)
		if l.Addrs = append(l.Addrs, addr); addr != letter {
			l.Joining = append(l.Joining, addr)
		}
	}
	return l
}

// then returns c, followed by the planner's deploys to a list.
func (c Change) then(to []string, down ...string) Change {
	from := c[len(c)-1].List
	plan, err := nodeplan.Plan(from, to, down...)
	if err != nil {
		panic(fmt.Sprintf("lists: from %v to %v: %v", from, to, err))
	}
	return slices.Concat(c, plan)
}

// Planned returns the planner's change through the given lists, such as "A" and "ABC".
func Planned(first string, next ...string) func() []Change {
	return func() []Change {
		c := Change{{List: listOf(first)}}
		for _, to := range next {
			c = c.then(listOf(to).Addrs)
		}
		return []Change{c}
	}
}

// Unplanned returns a change that deploys exactly the given lists, with no actions between them.
func Unplanned(lists ...string) func() []Change {
	var c Change
	for _, l := range lists {
		c = append(c, nodeplan.Deploy{List: listOf(l)})
	}
	return func() []Change { return []Change{c} }
}

// All returns the planner's changes between any two lists with the given sizes. They include those
// in which a node that leaves is dead.
func All(sizes ...int) func() []Change {
	return func() (all []Change) {
		for _, n := range sizes {
			for _, m := range sizes {
				for shared := range min(n, m) + 1 {
					start := Change{{List: listOf(letters[:n])}}
					to := listOf(letters[:shared] + letters[n:n+m-shared]).Addrs
					all = append(all, start.then(to))
					if n >= 3 && shared < n {
						all = append(all, start.then(to, letters[shared:shared+1]))
					}
				}
			}
		}
		return all
	}
}

// Abandoned returns the changes in which the operator rolls back one deploy of a change, and then
// asks the planner for the way back to the first list, or for the way on to the last.
func Abandoned(changes func() []Change) func() []Change {
	return func() (all []Change) {
		for _, c := range changes() {
			for i := 1; i < len(c); i++ {
				rolledBack := append(slices.Clone(c[:i+1]), nodeplan.Deploy{List: c[i-1].List})
				all = append(all, rolledBack.then(c[0].Addrs), rolledBack.then(c[len(c)-1].Addrs))
			}
		}
		return all
	}
}

// describe returns a list in the notation of listOf, with "-" for a placeholder.
func describe(l nodeplan.List) (text string) {
	for _, addr := range l.Addrs {
		switch {
		case nodeplan.IsPlaceholder(addr):
			addr = "-"
		case slices.Contains(l.Joining, addr):
			addr = strings.ToLower(addr)
		}
		text += addr
	}
	return text
}
