package nodeplan

import (
	"slices"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

const (
	// maxDeploys and maxSize bound the search. They suffice for any two lists of MaxNodes.
	maxDeploys = 6
	maxSize    = 2*MaxNodes + 1
	// resetCost is what a reset costs, in deploys. It is a manual action, and the node can no longer
	// show that earlier ticks did not run.
	resetCost = 3
)

// A change is the search for one plan. Nodes are indexes into addrs.
type change struct {
	addrs, to []string
	down      vote.Set
	past      []stage // the lists that clients may have had; the last is the present one
	target    stage
	leaving   []int // in the order in which they go off
	coming    []int // in the order in which they come on

	best     []stage
	bestRank []int
}

func newChange(from List, to, down []string) *change {
	on := from.On()
	c := &change{addrs: slices.Concat(on, Without(to, on), Without(from.Joining, to)), to: to}
	c.down = c.set(down) & c.set(on)
	c.target = stage{on: c.set(to)}
	if len(from.Joining) > 0 {
		c.past = append(c.past, stage{on: c.set(from.Addrs)})
	}
	c.past = append(c.past, stage{on: c.set(on), off: len(from.Addrs) - len(on)})
	for i := range c.addrs {
		switch isOn := i < len(on); {
		case !isOn && c.target.on.Has(i):
			c.coming = append(c.coming, i)
		case isOn && !c.target.on.Has(i):
			c.leaving = slices.Insert(c.leaving, 0, i)
		}
	}
	slices.SortStableFunc(c.leaving, func(a, b int) int { // dead nodes first
		return int(c.down>>b&1) - int(c.down>>a&1)
	})
	return c
}

func (c *change) set(addrs []string) (s vote.Set) {
	for i, addr := range c.addrs {
		if slices.Contains(addrs, addr) {
			s |= 1 << i
		}
	}
	return s
}

func setOf(nodes []int) (s vote.Set) {
	for _, i := range nodes {
		s |= 1 << i
	}
	return s
}

func (c *change) start() stage { return c.past[len(c.past)-1] }

// isEarly reports whether stage i directly follows the only earlier list. The age of its new nodes
// does not matter then, so they may be admitted.
func (c *change) isEarly(i int) bool { return i == 1 }

// search returns the past stages followed by those of the best plan, or nil.
func (c *change) search() []stage {
	for budget := 1; c.best == nil && budget <= maxDeploys+resetCost*MaxNodes; budget++ {
		c.extend(c.past, 0, 0, budget)
	}
	return c.best
}

// extend tries every continuation of stages that costs at most budget. left and came count the
// nodes that have gone off and come on so far.
func (c *change) extend(stages []stage, left, came, budget int) {
	if last, ok := c.next(stages, c.target); ok && cost(last) <= budget {
		c.consider(append(slices.Clone(stages), last))
	}
	if budget < 2 || len(stages)-len(c.past)+2 > maxDeploys {
		return
	}
	for l := left; l <= len(c.leaving); l++ {
		for n := came; n <= len(c.coming); n++ {
			s := stage{on: c.start().on&^setOf(c.leaving[:l]) | setOf(c.coming[:n])}
			if l == left && n == came && len(stages) > len(c.past) {
				continue
			}
			// A further joining node never makes a stage less safe, so take as many as possible.
			s.off = min(2*c.voters(stages, s).Len()-1, maxSize) - s.on.Len()
			if s, ok := c.next(stages, s); ok && cost(s) < budget {
				c.extend(append(slices.Clip(stages), s), l, n, budget-cost(s))
			}
		}
	}
}

func cost(s stage) int { return 1 + resetCost*s.reset.Len() }

// voters returns the nodes of s that can vote as soon as its deploy begins. A node that the deploy
// switches on is quarantined at first.
func (c *change) voters(stages []stage, s stage) vote.Set {
	if c.isEarly(len(stages)) {
		return s.on &^ c.down
	}
	return s.on & stages[len(stages)-1].on &^ c.down
}

// next returns s with the resets that it needs to follow the stages, and whether it can follow.
func (c *change) next(stages []stage, s stage) (stage, bool) {
	if s.off < 0 || !s.hasQuorum(c.voters(stages, s)) {
		return s, false
	}
	all := append(slices.Clip(stages), s)
	candidates := s.on & stages[len(stages)-1].on &^ c.down
	for last := &all[len(stages)]; !isSafe(all); {
		if candidates == 0 {
			return s, false
		}
		oldest := candidates & -candidates
		last.reset |= oldest
		candidates &^= oldest
	}
	return all[len(stages)], true
}

// consider completes a safe plan, and keeps it if it is the best so far.
func (c *change) consider(stages []stage) {
	first := len(c.past)
	for i := first; i < len(stages)-1; i++ {
		c.shorten(stages, i)
	}
	if s := &stages[first]; !s.hasQuorum(c.start().on &^ c.down) {
		s.admit = s.on &^ c.start().on
	}
	if rank := c.rank(stages); c.best == nil || slices.Compare(rank, c.bestRank) < 0 {
		c.best = stages
		c.bestRank = rank
	}
}

// shorten removes the joining nodes that stage i does not need. A list stays odd, unless it is as
// long as the first or the last list.
func (c *change) shorten(stages []stage, i int) {
	s := &stages[i]
	most := s.off
	for s.off = 0; s.off < most; s.off++ {
		n := s.size()
		ok := n%2 == 1 || n == c.start().size() || n == c.target.size()
		for end := i + 1; ok && end <= len(stages); end++ {
			ok = isSafe(stages[:end])
		}
		if ok {
			return
		}
	}
}

// rank orders plans of equal cost. Earlier elements matter more, and smaller ones are better.
func (c *change) rank(stages []stage) []int {
	var resets, pauses, placeholders, size, spare int
	for i := len(c.past); i < len(stages); i++ {
		s := stages[i]
		resets += s.reset.Len()
		if s.pauses(stages[i-1], c.down) {
			pauses++
		}
		placeholders += max(0, s.off-(c.target.on&^s.on).Len())
		size += s.size()
		spare += s.spare(^c.down)
	}
	return []int{pauses, resets, placeholders, size, stages[len(c.past)].admit.Len(), -spare}
}
