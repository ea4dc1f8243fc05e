package quorum

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

const (
	retryFirst = 50 * time.Millisecond
	retryMost  = time.Second
	// maxPending is how many releases a sender remembers to repeat. They are only for keys that were on
	// the node when it failed, and each of those expires in any case.
	maxPending = 1 << 16
	// maxRetried is how many are repeated at once. A node that failed under load should not be kept so
	// busy with them that it fails again.
	maxRetried = 1 << 7
)

// A pendingRelease is a release, a swap back or a note that this node still has to confirm.
type pendingRelease struct {
	command *Command
	until   time.Time // the key has ended by itself
	// wanted is how many answers are needed until no earlier message can still be on its way; 0 if all
	// of them were answered. Until then the key may come back after it was freed, or after a rival's
	// has expired (protocol review, P3). Such a pending release outlives the TTL: a frozen node does
	// what it was sent when it goes on, however long that takes.
	wanted  int
	after   time.Time // it is not asked for before
	settled func()    // if not nil, called when it is no longer pending
}

// pendingReleases are those of one node. Guarded by sender.mu.
type pendingReleases struct {
	all   []pendingRelease
	timer *time.Timer   // repeats them
	wait  time.Duration // what it is set to; 0: it is not
}

// wantedUnsure is two, because the first answer may be to a release that overtook an earlier
// message. The second release is sent when that message has had its time, twice NodeTimeout: once
// until it was given up, or was sent anew because its connection broke, and once more to arrive.
const wantedUnsure = 2

// retryLater makes the sender repeat a release until the node confirms it or the key has expired.
func (s *sender) retryLater(d pendingRelease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.pending.all) >= maxPending {
		return
	}
	s.pending.all = append(s.pending.all, d)
	s.scheduleRetry(retryFirst)
}

// scheduleRetry sets the timer for the next repetition. While the node fails, the probe that
// finds it again repeats them. Called with s.mu held.
func (s *sender) scheduleRetry(wait time.Duration) {
	if len(s.pending.all) == 0 || s.closed || s.pending.wait > 0 {
		return
	}
	s.pending.wait = wait
	if s.pending.timer == nil {
		s.pending.timer = time.AfterFunc(wait, s.retryPending)
		return
	}
	s.pending.timer.Reset(wait)
}

// retryPending sends each release once more.
func (s *sender) retryPending() {
	s.mu.Lock()
	waited := s.pending.wait
	s.pending.wait = 0
	if s.closed || s.breaker.failing != nil {
		s.mu.Unlock()
		return
	}
	now := time.Now()
	round := &retry{sender: s}
	rest := s.pending.all[:0]
	var ended []pendingRelease
	soonest := retryMost
	for _, d := range s.pending.all {
		switch {
		case !d.until.After(now) && d.wanted == 0:
			ended = append(ended, d)
		case d.after.After(now):
			rest = append(rest, d)
			soonest = min(soonest, d.after.Sub(now))
		case len(round.releases) < maxRetried:
			round.releases = append(round.releases, d)
		default:
			rest = append(rest, d)
			soonest = 0
		}
	}
	clear(s.pending.all[len(rest):])
	s.pending.all = rest
	s.scheduleRetry(max(soonest, retryFirst))
	s.mu.Unlock()
	for _, d := range ended {
		d.settle()
	}
	if len(round.releases) == 0 {
		return
	}
	round.next = min(max(2*waited, retryFirst), retryMost)
	round.requests = make([]request, len(round.releases))
	for i := range round.requests {
		d := &round.releases[i]
		// Nothing else of the same owner is out, and others must not wait for what is long over.
		round.requests[i] = request{command: d.command, to: round, node: int16(i),
			deadline: s.engine.moment(now.Add(s.timeout)), apart: true}
		s.submit(&round.requests[i])
	}
}

// A retry is one round of repeated releases at one node.
type retry struct {
	sender   *sender
	releases []pendingRelease
	requests []request
	next     time.Duration
}

// answer settles a pending release, or puts it back.
func (p *retry) answer(r *request, a answer) {
	if a.late {
		return
	}
	d := p.releases[r.node]
	if a.err == nil && settles(d, a.reply) {
		d.settle()
		return
	}
	s, wait := p.sender, max(p.next, min(p.sender.timeout, retryMost))
	if d.wanted > 0 && (a.err == nil || redisnode.IsErrorReply(a.err)) {
		d.wanted--
		d.after = time.Now().Add(2 * min(s.timeout, retryMost))
		wait = max(wait, time.Until(d.after))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.pending.all) >= maxPending {
		return
	}
	s.pending.all = append(s.pending.all, d)
	s.scheduleRetry(wait)
}

// settles reports whether the reply ends the pending release: nothing that could still bring the
// key is on its way.
func settles(d pendingRelease, text string) bool {
	parse := script.ParseRelease
	switch d.command.Script {
	case script.Swap:
		parse = script.ParseExtend
	case script.Note:
		parse = script.ParseCommit
	}
	_, err := parse(text)
	return err == nil && d.wanted <= 1
}

func (d pendingRelease) settle() {
	if d.settled != nil {
		d.settled()
	}
}
