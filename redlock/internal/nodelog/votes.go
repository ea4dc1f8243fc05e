package nodelog

import (
	"errors"
	"strings"
	"sync"
	"time"
	"weak"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

const (
	// maxCheckDelay is the longest time between two reads of the engine's state while a message is
	// outstanding. The engine does not report when an operator admits or repairs a node.
	maxCheckDelay = time.Second
	// checkMargin is how long after the end of a quarantine the check follows. Nodes that have started
	// together then share a line, and a node whose clock is slightly slow causes no busy loop.
	checkMargin = 10 * time.Millisecond
	// maxSilentChecks is how many timed checks must find nodes still timing out before that counts
	// as a lost quorum. In a burst a process can be too busy to read the answers of healthy nodes.
	// Counting checks, and not time, lets the probes run in between.
	maxSilentChecks = 3
	// maxCalmQuarantine is the scheduler's longest default Grace. A longer quarantine can cost the
	// tick of a rare job, and a first contact looks the same after a restart as at a first start.
	maxCalmQuarantine = keyspace.MaxDefaultGrace
)

// A voteLog holds what a Log needs to log the end of a quarantine, and the loss and return of
// the quorum. The Log reads only the engine's cached state for this, and sends no requests. The
// end of a quarantine also starts the repair of the held locks.
type voteLog struct {
	mu          sync.Mutex  // guards the fields below
	known       vote.Set    // nodes that have answered or failed at least once
	failed      vote.Set    // nodes that have failed or restarted, and have not voted since
	quarantined vote.Set    // nodes whose end of quarantine is still to be logged
	timer       *time.Timer // of the next check; nil until one is needed
	newNodes    []newNode   // not logged yet, because other nodes may turn out to be new too
	startsBy    time.Time   // when the last short quarantine of a new node ends
	outage
}

// An outage is a period without a quorum. The zero value means that there is none.
type outage struct {
	lostAt time.Time
	checks int // by the timer
	logged bool
}

// observe records a check that has found no quorum, and reports whether to log the loss now.
// certain says that timeouts alone do not explain it, and timed that the timer started the check.
func (o *outage) observe(certain, timed bool) bool {
	if o.lostAt.IsZero() {
		o.lostAt = time.Now()
	} else if timed {
		o.checks++
	}
	o.logged = certain || o.checks >= maxSilentChecks
	return o.logged
}

// A voteCount is the state of the nodes at one check.
type voteCount struct {
	voting    int
	notVoting []string      // without the nodes that are not known yet
	timedOut  int           // how many of notVoting are silent
	ended     vote.Set      // nodes whose quarantine has ended since the last check
	ready     []string      // their names
	nextEnd   time.Duration // until the first quarantine ends; 0 if there is none

	findings diagnosis.Findings // about notVoting
}

// advice says what to do while fewer than the needed nodes vote.
func (c voteCount) advice(needed int) string {
	return strings.Join(c.findings.Blocking(needed-c.voting).Advice(), ". ")
}

// A voteChange is the result of one check of the nodes.
type voteChange struct {
	voteCount
	lost     bool
	restored bool
	outage   time.Duration // how long the quorum was lost, if restored
}

// logVotes logs what has changed since its last call. reported holds the nodes that the engine has
// just reported, and failed those of them that have failed or restarted.
func (l *Log) logVotes(reported, failed vote.Set) {
	change := l.checkVotes(reported, failed)
	if change.ended != 0 {
		go l.cfg.OnVoting(change.ended)
	}
	l.logNewNodes(change.voting, reported == 0)
	if len(change.ready) > 0 {
		l.log.Info("redlock: quarantine ended; "+l.wording("Redis is ready", "node is voting"),
			"node", strings.Join(change.ready, ","))
	}
	nodes, after := l.nodes.Len(), change.outage.Round(time.Millisecond)
	switch {
	case change.lost && nodes == 1:
		l.log.Warn("redlock: quorum lost; this client gets no locks or ticks until it can use Redis",
			"node", l.nodes.Name(0), "advice", change.advice(l.nodes.Quorum()))
	case change.lost:
		l.log.Warn("redlock: quorum lost; this client gets no locks or ticks until more nodes vote",
			"not_voting", change.notVoting, "nodes", nodes, "needed", l.nodes.Quorum(),
			"advice", change.advice(l.nodes.Quorum()))
	case change.restored && nodes == 1:
		l.log.Info("redlock: quorum restored; Redis is available", "after", after)
	case change.restored:
		l.log.Info("redlock: quorum restored", "voting", change.voting,
			"nodes", nodes, "after", after)
	}
}

// checkVotes updates l.votes from the engine's state, and schedules the next check if needed.
func (l *Log) checkVotes(reported, failed vote.Set) (change voteChange) {
	v := &l.votes
	v.mu.Lock()
	defer v.mu.Unlock()
	if notify.IsClosed(l.cfg.Closing) {
		return change
	}
	v.known |= reported | l.nodes.Joining()
	v.failed |= failed
	timed := reported == 0
	change = v.trackOutage(l.nodes, v.countVotes(l.nodes), timed)
	v.schedule(weak.Make(l), v.nextCheck(l.nodes, change.nextEnd))
	return change
}

// countVotes reads the state of each node, and notes which are in quarantine. v.mu must be held.
func (v *voteLog) countVotes(nodes *member.Group) (count voteCount) {
	for node := range nodes.Len() {
		err, bit := voteErr(nodes, node), vote.Set(1)<<node
		if err == nil {
			count.voting++
			if v.quarantined.Has(node) {
				count.ended |= bit
				count.ready = append(count.ready, nodes.Name(node))
			}
			v.failed &^= bit
			v.quarantined &^= bit
			continue
		}
		if v.known.Has(node) {
			count.notVoting = append(count.notVoting, nodes.Name(node))
			count.findings.Add(nodes.Name(node), err)
			if member.IsTimeout(err) {
				count.timedOut++
			}
		}
		if wait, ok := errors.AsType[*dataset.WaitError](err); ok {
			v.quarantined |= bit
			if left := max(wait.Left, 0) + checkMargin; count.nextEnd == 0 || left < count.nextEnd {
				count.nextEnd = left
			}
		}
	}
	return count
}

// trackOutage starts, continues or ends the outage, and returns what to log. timed says that the
// timer started the check. v.mu must be held.
func (v *voteLog) trackOutage(nodes *member.Group, count voteCount, timed bool) voteChange {
	change := voteChange{voteCount: count}
	missing := nodes.Quorum() - (nodes.Len() - len(count.notVoting))
	switch {
	case v.logged && count.voting >= nodes.Quorum():
		change.restored = true
		change.outage = time.Since(v.lostAt)
		v.outage = outage{}
	case v.logged: // the outage goes on
	case missing > 0 && v.failed != 0: // a first start on new nodes is no outage
		change.lost = v.observe(count.timedOut < missing, timed)
	default:
		v.outage = outage{}
	}
	return change
}

// nextCheck returns the time until the next check, or 0 if none is needed. For nextEnd, see
// voteCount. v.mu must be held.
func (v *voteLog) nextCheck(nodes *member.Group, nextEnd time.Duration) time.Duration {
	inOutage := !v.lostAt.IsZero()
	unlogged := (inOutage && !v.logged) || len(v.newNodes) > 0
	// In-memory nodes are not polled, because that would keep a test's virtual time running.
	awaitsEnd := (inOutage || v.quarantined != 0) && nodes.HasConnections()
	endsSoon := nextEnd != 0 && nextEnd <= maxCheckDelay
	if (unlogged || awaitsEnd) && !endsSoon {
		return maxCheckDelay
	}
	return nextEnd
}

// schedule sets the time until the next check, or cancels the check if delay is 0. The pointer is
// weak so that a client that was never closed can be garbage collected. v.mu must be held.
func (v *voteLog) schedule(log weak.Pointer[Log], delay time.Duration) {
	if v.timer != nil {
		v.timer.Stop()
	}
	if delay == 0 {
		return
	}
	v.timer = time.AfterFunc(delay, func() {
		if l := log.Value(); l != nil {
			l.cfg.UnlessClosed(func() { l.logVotes(0, 0) })
		}
	})
}

// Stop cancels the next check. Call it after Config.Closing is closed.
func (l *Log) Stop() {
	v := &l.votes
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.timer != nil {
		v.timer.Stop()
	}
}
