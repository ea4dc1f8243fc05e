package lists

import (
	"github.com/quorumlock/quorumlock/integration/model/search"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A pair is two lists side by side. shared nodes answer the clients of both, and only[i] nodes
// those of list i alone. The other nodes are joining, down or cut off.
type pair struct {
	size, only [2]uint8
	shared     uint8
}

// pairs is a model without steps, whose initial states are all pairs of lists.
type pairs struct {
	rules    Rules
	maxNodes uint8
	oracle   oracle
}

// CheckWarning checks that vote.Coexist rejects exactly those pairs of lists, of up to maxNodes
// nodes each, whose clients can overlook each other's locks or ticks.
func CheckWarning(rules Rules, maxNodes uint8, limit int) search.Report {
	return search.Run[pair](&pairs{rules, maxNodes, oracle{}}, limit, false).Report()
}

func (m *pairs) Initial() (all []pair) {
	for a := uint8(1); a <= m.maxNodes; a++ {
		for b := uint8(1); b <= m.maxNodes; b++ {
			for shared := range min(a, b) + 1 {
				for onlyA := range a - shared + 1 {
					for onlyB := range b - shared + 1 {
						all = append(all, pair{[2]uint8{a, b}, [2]uint8{onlyA, onlyB}, shared})
					}
				}
			}
		}
	}
	return all
}

func (m *pairs) Next(pair, *search.Steps[pair]) {}
func (m *pairs) Settle(*pair)                   {}
func (m *pairs) Sort(*pair)                     {}

func (m *pairs) Violation(p pair) string {
	warns := !vote.Coexist(int(p.size[0]), int(p.size[1]), int(p.shared), int(p.only[0]),
		int(p.only[1]))
	if !m.rules.WarnOfTicks {
		warns = m.isUnsafe(p, Lock)
	}
	switch unsafe := m.isUnsafe(p, Lock) || m.isUnsafe(p, Tick) || m.isUnsafe(p, LateTick); {
	case warns && !unsafe:
		return FalseWarning
	case unsafe && !warns:
		return NoWarning
	}
	return ""
}

// isUnsafe reports whether a client with one of the lists can overlook a write with the other.
func (m *pairs) isUnsafe(p pair, w Write) bool {
	for writer, reader := range []int{1, 0} {
		for copies := range p.shared + 1 { // on the shared nodes
			if int(copies+p.only[writer]) < vote.Majority(int(p.size[writer])) {
				continue
			}
			v := view{write: w, size: p.size[reader]}
			v.nodes[isOlder|hasWrite], v.nodes[isOlder] = copies, p.shared-copies+p.only[reader]
			if m.oracle.overlooks(v) {
				return true
			}
		}
	}
	return false
}
