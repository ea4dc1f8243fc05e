package nodelist

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file encodes and compares lists of nodes. It does no I/O.
//
// A recorded list (see lists.lua) has one line for each node: "+<name>" if the node answers,
// "-<address>" if it does not, and "?<address>" if it is joining. vote.Coexist decides whether two
// lists are safe side by side.

// A List is a list of nodes that some clients have recorded, compared with this client's list.
// Its texts are safe to display.
type List struct {
	Nodes, Shared int           // its size, and how many nodes answer both its clients and this one
	SharedNodes   vote.Set      // those nodes, by their indexes in this client's list
	Addrs         []string      // of all its nodes, as Client has them
	Off           []string      // those of Addrs that do not answer its clients, or are joining
	Joining       []string      // those of Off that are joining
	Client        string        // the identity of the client that recorded it last
	Age           time.Duration // since then
	Same          bool          // the same nodes answer, and the others have the same addresses
	Unsafe        bool          // two clients could hold one lock, or both run a tick
	UnsafeWith    []string      // Client of each other recorded list that is unsafe beside it
}

// Difference says which client has the list, and which nodes are in it.
func (l List) Difference() string {
	return fmt.Sprintf("%s has another list of nodes (%s)",
		safetext.Quoted(l.Client), strings.Join(l.Addrs, ", "))
}

// Remedy says what an unsafe list means, and what the operator should do.
const Remedy = fault.OtherListRemedy

// Warning describes an unsafe list and the remedy.
func (l List) Warning() string { return l.Difference() + ": " + Remedy }

// The states of a node in a list. Each is the first byte of the node's line in the record.
const (
	nodeAnswers = '+'
	nodeOff     = '-'
	nodeJoining = '?'
)

// maxListText is the largest stored address or identity, in bytes. A list of MaxNodes nodes then
// stays below script.MaxListSize.
const maxListText = 160

// A listedNode is one node of a list.
type listedNode struct {
	state byte
	name  string // if it answers; "" if no client has named it, which only a reader can see
	addr  string
}

// line returns the node's line in the record. A node that answers is known by its name, so clients
// with different addresses for the same nodes have the same lines.
func (n listedNode) line() string {
	if n.state == nodeAnswers {
		return string(n.state) + n.name
	}
	return string(n.state) + n.addr
}

// storedAddr returns the form in which an address is recorded. addr must have no credentials.
func storedAddr(addr string) string { return listText(redisnode.ShortName(addr)) }

// listText escapes a text, so that it is one printable line, and shortens it to maxListText.
func listText(text string) string { return shorten(text, maxListText) }

// shorten is listText with another limit.
func shorten(text string, limit int) string { return safetext.Prefix(safetext.Text(text), limit) }

// encodeList returns the field and the details under which a list is recorded. The field has a
// line for each node, sorted. The details are the identity, and the addresses of the named nodes.
func encodeList(nodes []listedNode, identity string) (field, details string) {
	var lines []string
	texts := []string{listText(identity)}
	for _, n := range slices.SortedFunc(slices.Values(nodes), func(a, b listedNode) int {
		return cmp.Compare(a.line(), b.line())
	}) {
		lines = append(lines, n.line())
		if n.state == nodeAnswers {
			texts = append(texts, n.addr)
		}
	}
	return strings.Join(lines, "\n"), strings.Join(texts, "\n")
}

// decodeList is the inverse of encodeList. ok is false if the list is damaged. It ignores further
// lines of the details, which a later version may add.
func decodeList(stored script.StoredList) (nodes []listedNode, identity string, ok bool) {
	lines, texts := strings.Split(stored.Field, "\n"), strings.Split(stored.Details, "\n")
	if len(lines) > vote.MaxNodes {
		return nil, "", false
	}
	addrs := texts[1:]
	for i, line := range lines {
		isNewName := len(line) > 1 && !slices.Contains(lines[:i], line)
		switch {
		case line == "":
			return nil, "", false
		case line[0] == nodeOff || line[0] == nodeJoining:
			nodes = append(nodes, listedNode{state: line[0], addr: listText(line[1:])})
		case line[0] == nodeAnswers && isNewName && len(addrs) > 0:
			nodes = append(nodes, listedNode{nodeAnswers, line[1:], listText(addrs[0])})
			addrs = addrs[1:]
		default:
			return nil, "", false
		}
	}
	return nodes, listText(texts[0]), true
}

// A listReading is what the nodes replied to one call of lists.lua each.
type listReading struct {
	began time.Time
	took  time.Duration // until the last reply

	// These have one element for each of the client's nodes.
	nodes     []listedNode
	nameAges  []time.Duration
	dates     []time.Duration              // at most began, by the node's clock; 0 without an answer
	standings []map[string]script.Standing // by field

	stored  map[string]script.StoredList // by field, with the smallest ages on any node
	errs    []member.NodeErr
	replies int // how many nodes have replied, even with an error
}

// majorityReplied reports whether a majority has replied, even with errors.
func (r *listReading) majorityReplied() bool { return r.replies >= vote.Majority(len(r.nodes)) }

// hasMajority reports whether a majority has shown its lists.
func (r *listReading) hasMajority() bool {
	return len(r.nodes)-len(r.errs) >= vote.Majority(len(r.nodes))
}

// add adds the reply of the next node, which arrived this long after the reading began.
func (r *listReading) add(addr string, reply script.ListsReply, after time.Duration) {
	if reply.Name != "" && slices.ContainsFunc(r.nodes,
		func(n listedNode) bool { return n.name == reply.Name }) {
		r.addOff(addr, nodeOff) // a second address of one server, or a copy of its data
		return
	}
	r.nodes = append(r.nodes, listedNode{nodeAnswers, reply.Name, addr})
	r.nameAges = append(r.nameAges, reply.NameAge)
	r.dates = append(r.dates, reply.Time-after)
	r.took = max(r.took, after)
	standings := make(map[string]script.Standing)
	r.standings = append(r.standings, standings)
	for _, list := range reply.Lists {
		standings[list.Field] = list.Standing
		if known, ok := r.stored[list.Field]; ok {
			dateAge := min(known.DateAge, list.DateAge)
			if known.Age <= list.Age {
				list = known
			}
			list.DateAge = dateAge
		}
		r.stored[list.Field] = list
	}
}

// addOff adds the next node, which is off or joining.
func (r *listReading) addOff(addr string, state byte) {
	r.nodes = append(r.nodes, listedNode{state: state, addr: addr})
	r.nameAges = append(r.nameAges, 0)
	r.dates = append(r.dates, 0)
	r.standings = append(r.standings, nil)
}

// A comparedList is a recorded list after the comparison.
type comparedList struct {
	List
	field     string
	nodes     []listedNode
	suspect   bool // it will be unsafe if its clients record it again, with a later date
	differs   bool // it is unsafe or suspect, and no restart of a node explains that
	respelled bool // it has another address for a shared node, so addresses prove nothing
}

// compareAll compares each recorded list with the client's own, newest first.
func (r *listReading) compareAll() (all []comparedList) {
	for _, stored := range r.stored {
		if list, ok := r.compare(stored); ok {
			all = append(all, list)
		}
	}
	slices.SortFunc(all, func(a, b comparedList) int {
		return cmp.Or(cmp.Compare(a.Age, b.Age), cmp.Compare(a.field, b.field))
	})
	for i := range all {
		for k := range i {
			if a, b := &all[k], &all[i]; !r.coexist(*a, *b) {
				a.UnsafeWith = append(a.UnsafeWith, b.Client)
				b.UnsafeWith = append(b.UnsafeWith, a.Client)
			}
		}
	}
	return all
}

// coexist reports whether two recorded lists are safe side by side. Both can be safe beside the
// client's own list and still be unsafe beside each other.
func (r *listReading) coexist(a, b comparedList) bool {
	onlyA, onlyB := a.answersOnlyHere(b), b.answersOnlyHere(a)
	onlyA = slices.DeleteFunc(onlyA, func(n listedNode) bool {
		i := slices.IndexFunc(onlyB, func(m listedNode) bool {
			return n.addr == m.addr || r.mayBeRenamed(n, m, a) || r.mayBeRenamed(m, n, b)
		})
		if i >= 0 { // one node, before and after a restart
			onlyB = slices.Delete(onlyB, i, i+1)
		}
		return i >= 0
	})
	shared := a.Nodes - len(a.Off) - len(onlyA)
	return vote.Coexist(a.Nodes, b.Nodes, shared, len(onlyA), len(onlyB))
}

// answersOnlyHere returns the nodes that answer the clients of l, but not those of other.
func (l comparedList) answersOnlyHere(other comparedList) []listedNode {
	return slices.DeleteFunc(slices.Clone(l.nodes), func(n listedNode) bool {
		return n.state != nodeAnswers || indexOfName(other.nodes, n.name) >= 0
	})
}

// mayBeRenamed reports whether the node old of a list may have restarted since, and now be the node
// renamed. Clients can have different addresses for it.
func (r *listReading) mayBeRenamed(old, renamed listedNode, list comparedList) bool {
	i := indexOfName(r.nodes, renamed.name)
	return i >= 0 && indexOfName(r.nodes, old.name) < 0 && r.isNamedAfter(i, r.stored[list.field])
}

func indexOfName(nodes []listedNode, name string) int {
	return slices.IndexFunc(nodes, func(n listedNode) bool { return n.name == name })
}

// compare compares a recorded list with the client's own. ok is false if the list is damaged.
func (r *listReading) compare(stored script.StoredList) (l comparedList, ok bool) {
	other, identity, ok := decodeList(stored)
	if !ok {
		return l, false
	}
	l = comparedList{List: describeList(other), field: stored.Field, nodes: other}
	l.Client = identity
	l.Age = stored.Age
	var off []string
	onlyOwn, young := 0, 0
	for i, own := range r.nodes {
		switch {
		case own.state != nodeAnswers:
			off = append(off, own.addr)
		case own.name == "" && slices.Contains(l.Addrs, own.addr):
			young++ // restarted or flushed, and not named again yet
		case own.name == "":
			onlyOwn++ // no client uses it
		case slices.ContainsFunc(other, func(n listedNode) bool { return n.name == own.name }):
			l.SharedNodes |= 1 << i
		case r.isNamedAfter(i, stored):
			young++
		default:
			onlyOwn++
		}
	}
	l.Shared = l.SharedNodes.Len()
	n, onlyOther := len(r.nodes), l.Nodes-len(l.Off)-l.Shared
	l.Same = n == l.Nodes && onlyOther == 0 && sameOff(off, l.Off)
	l.Unsafe = !vote.Coexist(n, l.Nodes, l.Shared, onlyOwn, onlyOther)
	l.suspect = !l.Unsafe && !vote.Coexist(n, l.Nodes, l.Shared, onlyOwn+young, onlyOther)
	l.respelled = slices.ContainsFunc(r.nodes, func(own listedNode) bool {
		i := indexOfName(other, own.name)
		return own.name != "" && i >= 0 && other[i].addr != own.addr
	})
	renamed := min(r.countRenamed(l), onlyOther)
	l.differs = l.Shared > 0 &&
		!vote.Coexist(n, l.Nodes, l.Shared+renamed, onlyOwn+young-renamed, onlyOther-renamed)
	return l, true
}

// countRenamed returns how many of the client's nodes may be in l under a name that they have lost.
// Such a node has a new name, and one of the addresses in l unless l is respelled.
func (r *listReading) countRenamed(l comparedList) (renamed int) {
	for i, own := range r.nodes {
		if own.state != nodeAnswers || l.SharedNodes.Has(i) {
			continue
		}
		hasNewName := own.name == "" || r.isNamedAfter(i, r.stored[l.field])
		if hasNewName && (l.respelled || slices.Contains(l.Addrs, own.addr)) {
			renamed++
		}
	}
	return renamed
}

// noAddr matches what a list has in place of an address for a user's NewFailoverClient or
// NewFailoverClusterClient.
var noAddr = regexp.MustCompile(`^(` + redisnode.SentinelAddr + `|cluster \d+)$`)

// sameOff reports whether two lists have the same addresses for their nodes that are off. A user's
// failover client shows no address, so it matches that of any Sentinel group.
func sameOff(a, b []string) bool {
	hideGroups := slices.ContainsFunc(slices.Concat(a, b), noAddr.MatchString)
	compared := func(addrs []string) []string {
		addrs = slices.Clone(addrs)
		for i, addr := range addrs {
			isHiddenGroup := hideGroups && redisaddr.NamesGroup(addr)
			if isHiddenGroup || noAddr.MatchString(addr) {
				addrs[i] = redisnode.SentinelAddr
			}
		}
		slices.Sort(addrs)
		return addrs
	}
	return slices.Equal(compared(a), compared(b))
}

// nameSlack covers the rounding of ages, and clocks that run at different rates.
const nameSlack = 500 * time.Millisecond

// isNamedAfter reports whether a node may have got its name after the date of a list. Such a node
// counts as off. The list may have the node under its name before a restart, or the list's clients
// may have stopped before the node joined. The two ages were measured up to r.took apart.
func (r *listReading) isNamedAfter(node int, list script.StoredList) bool {
	return r.nameAges[node] <= list.DateAge+r.took+nameSlack
}

// describeList returns the parts of a List that do not depend on the client's own list.
func describeList(nodes []listedNode) List {
	l := List{Nodes: len(nodes)}
	byAddr := func(a, b listedNode) int { return cmp.Compare(a.addr, b.addr) }
	for _, n := range slices.SortedFunc(slices.Values(nodes), byAddr) {
		l.Addrs = append(l.Addrs, n.addr)
		if n.state != nodeAnswers {
			l.Off = append(l.Off, n.addr)
		}
		if n.state == nodeJoining {
			l.Joining = append(l.Joining, n.addr)
		}
	}
	return l
}
