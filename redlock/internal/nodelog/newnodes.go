package nodelog

import (
	"slices"
	"strings"
	"time"
)

// A newNode is a node that was in quarantine at the first contact.
type newNode struct {
	index   int
	votesAt time.Time
	attrs   []any // for the log, without the node's name
}

// addNew records a new node for the next checks. left is its remaining quarantine.
func (v *voteLog) addNew(n newNode, left time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.newNodes = append(v.newNodes, n)
	if left.Truncate(time.Second) <= maxCalmQuarantine && n.votesAt.After(v.startsBy) {
		v.startsBy = n.votesAt
	}
}

// IsStarting reports whether new nodes are in a short first quarantine, and no node is failing or
// has restarted. It allows for the report of a call that has failed at the very end of that time.
func (l *Log) IsStarting() bool {
	v, now := &l.votes, l.cfg.Clock.Now().Time()
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.failed == 0 && now.Before(v.startsBy.Add(maxCheckDelay))
}

// logNewNodes logs the new nodes once all nodes are known, or at a timed check. If the quorum waits
// for them, as at a first start, they share one line with the end of that wait.
func (l *Log) logNewNodes(voting int, timed bool) {
	v := &l.votes
	v.mu.Lock()
	var nodes []newNode
	if timed || v.known.Len() == l.nodes.Len() {
		nodes = v.newNodes
		v.newNodes = nil
	}
	v.mu.Unlock()
	var names []string
	for _, n := range nodes {
		names = append(names, l.nodes.Name(n.index))
	}
	if missing := l.nodes.Quorum() - voting; 0 < missing && missing <= len(nodes) {
		slices.Sort(names)
		slices.SortFunc(nodes, func(a, b newNode) int { return a.votesAt.Compare(b.votesAt) })
		l.log.Info("redlock: node is in quarantine; locks and jobs begin when it ends",
			append([]any{"node", strings.Join(names, ",")}, nodes[missing-1].attrs...)...)
		return
	}
	for i, n := range nodes {
		l.log.Info("redlock: node is in quarantine; not voting until it ends",
			append([]any{"node", names[i]}, n.attrs...)...)
	}
}
