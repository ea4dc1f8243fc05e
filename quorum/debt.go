package quorum

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

const (
	debtFirst = 50 * time.Millisecond
	debtMost  = time.Second
	// maxDebts is how many releases a lane remembers to repeat. They are only for keys that were on
	// the node when it failed, and each of those expires in any case.
	maxDebts = 1 << 16
	// maxPayment is how many are repeated at once. A node that failed under load should not be kept so
	// busy with them that it fails again.
	maxPayment = 1 << 7
)

// A debt is a release, a swap back or a note that this node still has to confirm.
type debt struct {
	command *Command
	until   time.Time // the key has ended by itself
	// wanted is how many answers are needed until no earlier message can still be on its way; 0 if
	// all of them were answered. Until then the key may come back after it was freed, or after a
	// rival's has expired (protocol review, P3). Such a debt outlives the TTL: a frozen node does what
	// it was sent when it goes on, however long that takes.
	wanted  int
	after   time.Time // it is not asked for before
	settled func()    // if not nil, called when nothing is owed any more
}

// pendingReleases are those of one node. Guarded by lane.mu.
type pendingReleases struct {
	all   []debt
	timer *time.Timer   // repeats them
	wait  time.Duration // what it is set to; 0: it is not
}

// wantedUnsure is two, because the first answer may be to a release that overtook an earlier
// message. The second release is sent when that message has had its time, twice NodeTimeout: once
// until it was given up, or was sent anew because its connection broke, and once more to arrive.
const wantedUnsure = 2

// owe makes the lane repeat a release until the node confirms it or the key has expired.
func (l *lane) owe(d debt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || len(l.pending.all) >= maxDebts {
		return
	}
	l.pending.all = append(l.pending.all, d)
	l.scheduleDebts(debtFirst)
}

// scheduleDebts sets the timer for the next repetition. While the node fails, the probe that
// finds it again repeats them. Called with l.mu held.
func (l *lane) scheduleDebts(wait time.Duration) {
	if len(l.pending.all) == 0 || l.closed || l.pending.wait > 0 {
		return
	}
	l.pending.wait = wait
	if l.pending.timer == nil {
		l.pending.timer = time.AfterFunc(wait, l.payDebts)
		return
	}
	l.pending.timer.Reset(wait)
}

// payDebts sends each release once more.
func (l *lane) payDebts() {
	l.mu.Lock()
	waited := l.pending.wait
	l.pending.wait = 0
	if l.closed || l.breaker.failing != nil {
		l.mu.Unlock()
		return
	}
	now := time.Now()
	round := &payment{lane: l}
	rest := l.pending.all[:0]
	var ended []debt
	soonest := debtMost
	for _, d := range l.pending.all {
		switch {
		case !d.until.After(now) && d.wanted == 0:
			ended = append(ended, d)
		case d.after.After(now):
			rest = append(rest, d)
			soonest = min(soonest, d.after.Sub(now))
		case len(round.debts) < maxPayment:
			round.debts = append(round.debts, d)
		default:
			rest = append(rest, d)
			soonest = 0
		}
	}
	clear(l.pending.all[len(rest):])
	l.pending.all = rest
	l.scheduleDebts(max(soonest, debtFirst))
	l.mu.Unlock()
	for _, d := range ended {
		d.settle()
	}
	if len(round.debts) == 0 {
		return
	}
	round.next = min(max(2*waited, debtFirst), debtMost)
	round.requests = make([]request, len(round.debts))
	for i := range round.requests {
		d := &round.debts[i]
		// Nothing else of the same owner is out, and others must not wait for what is long over.
		round.requests[i] = request{command: d.command, to: round, node: int16(i),
			deadline: l.engine.moment(now.Add(l.timeout)), apart: true}
		l.submit(&round.requests[i])
	}
}

// A payment is one round of repeated releases at one node.
type payment struct {
	lane     *lane
	debts    []debt
	requests []request
	next     time.Duration
}

// answer settles a debt, or puts it back.
func (p *payment) answer(r *request, a answer) {
	if a.late {
		return
	}
	d := p.debts[r.node]
	if a.err == nil && settles(d, a.reply) {
		d.settle()
		return
	}
	l, wait := p.lane, max(p.next, min(p.lane.timeout, debtMost))
	if d.wanted > 0 && (a.err == nil || redisnode.IsErrorReply(a.err)) {
		d.wanted--
		d.after = time.Now().Add(2 * min(l.timeout, debtMost))
		wait = max(wait, time.Until(d.after))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || len(l.pending.all) >= maxDebts {
		return
	}
	l.pending.all = append(l.pending.all, d)
	l.scheduleDebts(wait)
}

// settles reports whether the reply ends the debt: nothing that could still bring the key is on its
// way.
func settles(d debt, text string) bool {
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

func (d debt) settle() {
	if d.settled != nil {
		d.settled()
	}
}
