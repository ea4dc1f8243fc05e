package redlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
)

// A Status is what the nodes know of a name.
type Status struct {
	Name      string
	Holder    string        // identity of whoever has the key on a majority; "": nobody
	Token     uint64        // the largest fencing token that a node has seen; usually Holder's
	Remaining time.Duration // until the lock is free, unless it is renewed

	// Votes is on how many of the Nodes the same client has the key; of several clients, the one
	// with the most counts. From Quorum on it is the Holder. With fewer, but more than 0, the keys
	// are leftovers, or several clients are trying right now.
	Votes, Quorum, Nodes int

	PerNode []NodeLock
	Waiters int // calls of Lock in this process that wait for the name
}

// A NodeLock is what one node knows of a name.
type NodeLock struct {
	Node, Holder string        // Holder: identity; "": it has no key
	Remaining    time.Duration // negative: the key never expires, so it is no lock of this library
	Token        uint64        // the largest fencing token it has seen; 0: none
	Err          error         // a *NodeError: the node did not answer
}

// Inspect asks every node who holds a name. It changes nothing. It blocks until all nodes have
// answered, at most NodeTimeout, or until ctx ends. The Status has what the nodes answered; if that
// is less than a majority of them, the error matches ErrNoQuorum, and that of ctx if ctx ended first.
func (c *Client) Inspect(ctx context.Context, name string) (Status, error) {
	if err := c.begin(ctx, "inspect", name); err != nil {
		return Status{}, err
	}
	return c.look(ctx, name)
}

// inspectRun is Inspect for the lock of a job's runs. It is for the command: the log names such locks.
func (c *Client) inspectRun(ctx context.Context, job string) (Status, error) {
	if err := checkName(job); err != nil {
		return Status{}, during("inspect", "", err)
	}
	name := bridge.RunLock + job
	if err := c.enter(ctx, "inspect", name); err != nil {
		return Status{}, err
	}
	return c.look(ctx, name)
}

// look is what Inspect does after its call was let in.
func (c *Client) look(ctx context.Context, name string) (Status, error) {
	defer c.calls.Done()
	s := Status{Name: name, Quorum: c.engine.Quorum(), Nodes: c.engine.Nodes(),
		Waiters: c.lines.length(name)}
	seen, err := c.engine.Inspect(ctx, name)
	if errors.Is(err, quorum.ErrStopped) {
		return s, &RoundError{Op: "inspect", Name: name, kinds: []error{ErrClosed}}
	}
	var failed []quorum.NodeErr
	for i, n := range seen {
		node := NodeLock{Node: c.engine.NodeName(i), Holder: quorum.Identity(n.Holder),
			Remaining: n.Left, Token: n.Register}
		if n.Err != nil {
			why := n.Err
			if err != nil && quorum.NoAnswerInTime(why) {
				why = err // the caller left it no time
			}
			node.Err = &NodeError{Node: node.Node, Op: "inspect", Err: explain(why)}
			failed = append(failed, quorum.NodeErr{Node: i, Err: why})
		}
		s.PerNode = append(s.PerNode, node)
		s.Token = max(s.Token, n.Register)
	}
	holder, votes, left := quorum.Strongest(seen)
	s.Votes = votes
	if votes >= s.Quorum {
		s.Holder, s.Remaining = quorum.Identity(holder), left
	}
	if s.Nodes-len(failed) < s.Quorum {
		e := c.roundError("inspect", name, failed)
		e.Votes, e.kinds = s.Nodes-len(failed), []error{ErrNoQuorum}
		if err != nil {
			e.kinds = append(e.kinds, err)
		}
		return s, e
	}
	return s, nil
}

// A NodeStatus is the state of one node.
type NodeStatus struct {
	Node, Version string // address as configured, without password; redis_version
	Reachable     bool
	Latency       time.Duration // of one round trip
	ClockOffset   time.Duration // its wall clock minus this machine's
	VotesFrom     time.Time     // when it began, or will begin, to vote, by its own clock; zero: always
	MaxTTL        time.Duration // the largest that a user of the node has told it; 0: none yet
	GuardOff      bool          // restarts may go unnoticed: the guard is disabled, or INFO is refused
	Warnings      []string      // what an operator should know
	Err           error         // a *NodeError: why it gives no vote; nil: it votes
}

// Nodes asks every node for its state. It blocks until all have answered, at most NodeTimeout, or
// until ctx ends. If a node is new, this is its first contact: it votes MaxTTL later.
func (c *Client) Nodes(ctx context.Context) []NodeStatus {
	if !c.made() {
		return nil
	}
	if ctx == nil {
		ctx = context.Background()
	}
	var all []NodeStatus
	if c.isClosed() { // nobody is asked any more
		for i := range c.engine.Nodes() {
			name := c.engine.NodeName(i)
			all = append(all, NodeStatus{Node: name,
				Err: &NodeError{Node: name, Op: "vote", Err: ErrClosed}})
		}
		return all
	}
	reports := c.engine.Survey(ctx)
	for i, r := range reports {
		s := NodeStatus{Node: c.engine.NodeName(i), Version: r.Version, Reachable: r.Reachable,
			Latency: r.Latency, ClockOffset: r.Offset, VotesFrom: r.VotesFrom,
			MaxTTL: r.MaxTTL, GuardOff: r.GuardOff, Warnings: r.Warnings}
		if r.Err != nil {
			s.Err = &NodeError{Node: s.Node, Op: "vote", Err: explain(r.Err)}
		}
		all = append(all, s)
	}
	return all
}

// ClockOffset returns how far this machine's wall clock is behind the clocks of the nodes, at the
// median. Add it to time.Now to get the time by the nodes. It is 0 until a majority of them has
// answered once.
func (c *Client) ClockOffset() time.Duration {
	if !c.made() {
		return 0
	}
	offset, _ := c.engine.Offset()
	return offset
}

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
