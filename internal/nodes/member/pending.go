package member

import (
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

const (
	minRetryDelay = 50 * time.Millisecond
	maxRetryDelay = time.Second
	// maxPending limits the pending releases of a node. They concern only keys that were on the
	// node when it failed, and each of those keys expires anyway.
	maxPending = 1 << 16
	// maxRetriesPerRound limits how many are sent at once, so that the retries do not overload a
	// node that failed under load.
	maxRetriesPerRound = 1 << 7
)

// A pendingRelease is a command that a node has yet to confirm: a release, the undoing of a swap,
// or a result write.
type pendingRelease struct {
	command *script.Command
	expires time.Time // when the key has expired by itself

	// repliesNeeded is how many replies it takes until no earlier request can still be in transit.
	// It is 0 if all earlier requests were answered. A request in transit can set the key after it
	// was released, or after another client's key has expired. Such a release stays pending past
	// the TTL: a paused node runs its requests when it resumes, however late that is.
	repliesNeeded int

	notBefore time.Time
}

// repliesIfUnsure is how many replies a release needs if an earlier request may still set the key.
// The first reply may be to a release that overtook that request. The second release is sent two
// NodeTimeouts later: one for the request to time out or be resent on a new connection, and one
// for it to arrive.
const repliesIfUnsure = 2

// pendingReleases retries the releases that one node has not confirmed. The fields after m are
// guarded by member.mu.
type pendingReleases struct {
	m *member

	queue []pendingRelease
	timer *time.Timer   // calls retry
	delay time.Duration // what the timer is set to; 0 if it is not set
}

// RetryRelease resends a release, or the undoing of a swap, in the background until the node
// confirms it or the key expires. unsure says that an earlier request may still set the key.
func (g *Group) RetryRelease(node int, command *script.Command, expires time.Time, unsure bool) {
	release := pendingRelease{command: command, expires: expires}
	if unsure {
		release.repliesNeeded = repliesIfUnsure
	}
	g.members[node].pending.add(release, minRetryDelay)
}

// RetryResultWrite resends a result write in the background until the node confirms it or it
// expires. Releases matter more, so result writes are dropped once the retry queue is half full.
func (g *Group) RetryResultWrite(node int, command *script.Command, expires time.Time) {
	if p := &g.members[node].pending; !p.isHalfFull() {
		p.add(pendingRelease{command: command, expires: expires}, minRetryDelay)
	}
}

func (p *pendingReleases) isHalfFull() bool {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	return len(p.queue) >= maxPending/2
}

// add queues a release. It is retried after delay, unless a retry is scheduled already. A joining
// node has no keys, and would never confirm.
func (p *pendingReleases) add(release pendingRelease, delay time.Duration) {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if p.m.closed || p.m.isJoining() || len(p.queue) >= maxPending {
		return
	}
	p.queue = append(p.queue, release)
	p.schedule(delay)
}

// schedule sets the timer for the next retry. While the circuit breaker is open, the retry is left
// to the probe that closes it. Called with m.mu held.
func (p *pendingReleases) schedule(delay time.Duration) {
	if len(p.queue) == 0 || p.m.closed || p.delay > 0 {
		return
	}
	p.delay = delay
	if p.timer == nil {
		p.timer = time.AfterFunc(delay, p.retry)
		return
	}
	p.timer.Reset(delay)
}

// retry resends the releases that are due.
func (p *pendingReleases) retry() {
	m := p.m
	m.mu.Lock()
	lastDelay := p.delay
	p.delay = 0
	if m.closed || m.breaker.failure != nil {
		m.mu.Unlock()
		return
	}
	now := time.Now()
	due := p.takeDue(now)
	m.mu.Unlock()
	if len(due) == 0 {
		return
	}
	round := &retryRound{pending: p, releases: due, requests: make([]Request, len(due)),
		nextDelay: min(max(2*lastDelay, minRetryDelay), maxRetryDelay)}
	for i := range due {
		// A retry needs no order: its owner has no other request in flight, and other owners must
		// not wait for it. Here node is the index into the round.
		round.requests[i] = Request{command: due[i].command, to: round, node: int16(i),
			deadline: m.Timestamp(now.Add(m.RequestTimeout())), unordered: true}
		m.sender.submit(&round.requests[i])
	}
}

// takeDue removes and returns the releases to send now, and drops the expired ones. It schedules a
// retry for the others. Called with m.mu held.
func (p *pendingReleases) takeDue(now time.Time) (due []pendingRelease) {
	kept, soonest := p.queue[:0], maxRetryDelay
	for _, release := range p.queue {
		switch {
		case !release.expires.After(now) && release.repliesNeeded == 0: // expired
		case release.notBefore.After(now):
			kept = append(kept, release)
			soonest = min(soonest, release.notBefore.Sub(now))
		case len(due) < maxRetriesPerRound:
			due = append(due, release)
		default:
			kept = append(kept, release)
			soonest = 0
		}
	}
	clear(p.queue[len(kept):])
	p.queue = kept
	p.schedule(max(soonest, minRetryDelay))
	return due
}

// A retryRound receives the answers to the releases that were resent together.
type retryRound struct {
	pending   *pendingReleases
	releases  []pendingRelease
	requests  []Request
	nextDelay time.Duration
}

// Receive finishes a pending release, or queues it again.
func (round *retryRound) Receive(r *Request, a Answer) {
	if a.Late {
		return
	}
	release := round.releases[r.node]
	confirmed := a.Err == nil && release.isConfirmedBy(a.Reply)
	if confirmed || release.isFutileAfter(a.Err) {
		return
	}
	timeout := min(round.pending.m.RequestTimeout(), maxRetryDelay)
	delay := max(round.nextDelay, timeout)
	if release.repliesNeeded > 0 && (a.Err == nil || redisnode.IsErrorReply(a.Err)) {
		release.repliesNeeded--
		release.notBefore = time.Now().Add(2 * timeout)
		delay = max(delay, time.Until(release.notBefore))
	}
	round.pending.add(release, delay)
}

// isConfirmedBy reports whether the reply is valid and no request that could set the key is still
// in transit.
func (r pendingRelease) isConfirmedBy(reply string) bool {
	parse := r.command.Script.Parse
	if parse == nil {
		parse = script.ParseRelease
	}
	_, err := parse(reply)
	return err == nil && r.repliesNeeded <= 1
}

// isFutileAfter reports whether r is a result write that has reached the server of another node.
// Further copies would only load that server.
func (r pendingRelease) isFutileAfter(err error) bool {
	return r.command.Script.OncePerServer && errors.Is(err, guard.ErrDuplicate)
}
