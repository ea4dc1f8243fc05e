package status

import (
	"cmp"
	"slices"

	"github.com/quorumlock/quorumlock/internal/nodes/nodelist"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// maxLists is how many unsafe lists of nodes the page shows.
const maxLists = 3

// unsafeLists is the template data for lists of nodes that are not safe together.
type unsafeLists struct {
	Lists []shownList // the other clients' lists, and then this replica's
	More  int         // how many are not shown
}

type shownList struct {
	Client string
	Nodes  []string
}

// unsafeLists returns nil if no other client has an unsafe list.
func (v view) unsafeLists() *unsafeLists {
	if len(v.unsafe) == 0 {
		return nil
	}
	var all []shownList
	for _, l := range v.unsafe {
		all = append(all, shownList{clientOf(l), markJoining(l.Addrs, l.Joining)})
	}
	// The lists come newest first, and would change places while the visitor reads.
	slices.SortFunc(all, func(a, b shownList) int { return slices.Compare(a.Nodes, b.Nodes) })
	var own, joining []string
	for _, n := range v.nodes {
		own = append(own, n.Name)
		if n.Joining {
			joining = append(joining, n.Name)
		}
	}
	slices.Sort(own)
	shown := min(len(all), maxLists)
	return &unsafeLists{More: len(all) - shown, Lists: append(all[:shown],
		shownList{safetext.Text(v.replica.Identity) + " (this replica)",
			markJoining(own, joining)})}
}

func markJoining(nodes, joining []string) (marked []string) {
	for _, name := range nodes {
		if slices.Contains(joining, name) {
			name += " (joining)"
		}
		marked = append(marked, name)
	}
	return marked
}

func unsafeHeadline(lists []nodelist.List) string {
	clients := clientsOf(lists)
	if len(clients) == 1 {
		return "Unsafe: " + clients[0] + " has a different list of nodes"
	}
	return "Unsafe: " + count(len(clients), "client") + " have different lists of nodes"
}

// clientsOf returns the clients that have recorded the lists, sorted and without duplicates.
func clientsOf(lists []nodelist.List) (clients []string) {
	for _, l := range lists {
		clients = append(clients, clientOf(l))
	}
	slices.Sort(clients)
	return slices.Compact(clients)
}

// clientOf never returns "". A list's texts are already escaped.
func clientOf(l nodelist.List) string { return cmp.Or(l.Client, "an unknown client") }
