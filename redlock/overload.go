package redlock

import (
	"context"
	"errors"
	"time"
)

// If calls with a time limit come faster than a lock can serve them, the oldest call is always
// about to run out of time. In the order of arrival, hardly any call would then succeed. This file
// has the two rules that change that order:
//
//   - cutBids: the calls end even before the nodes have answered. The newest call goes first.
//   - cutWork: the calls win, but their deadlines end their work. Late calls queue anew.
//
// The rules stay apart, because only the first works without a deadline, as for requests that are
// canceled when their clients disconnect. A name's queue holds both states, and forgets them when
// it is empty. They are guarded by waitQueues.mu.

// maxUnansweredHeads is how many heads in a row must give up without an answer in an overload.
const maxUnansweredHeads = 2

// cutBids recognizes a queue whose heads end before their first answer. Calls must keep coming: a
// few that came together also time out together, and leave no backlog.
type cutBids struct {
	answered   bool // the head has had an answer from the nodes
	unanswered int  // how many heads in a row have asked, and given up before their first answer
	joined     bool // a call has come since the first of those heads got its turn
}

// chooseHead notes how the former head has ended. In an overload, the newest call becomes the head.
func (q *waitQueue) chooseHead(former *queueEntry) {
	if q.bids.answered || former == &q.inline { // the first call had all of its time
		q.bids = cutBids{}
		return
	}
	if former.expired { // for example, it has the context of the head before it
		return
	}
	q.bids.unanswered++
	if q.bids.unanswered >= maxUnansweredHeads && q.bids.joined && q.length > 1 {
		q.bids = cutBids{}
		q.moveNewestToFront()
	}
}

// cutWork learns how much time a winner needs. Suppose that 40 calls come each second, each with a
// deadline of 2 s for 100 ms of work. The call of 03:00:01 wins at 03:00:02.98, and is canceled
// 20 ms later. The next call is almost as old, so without this rule no work is finished again.
type cutWork struct {
	need   time.Duration // a call with less time left is late; zero without an overload
	cutAt  time.Time     // when a deadline last cut a turn short
	turnAt time.Time     // when the last turn with a deadline ended
	hangs  hangingWork
}

// The constants of cutWork are divisors, except for growthTurns and cutMemory.
const (
	// A cut turn that is shorter than its wait by slightTurn shows an overload by itself. Suppose
	// that 20 replicas share the calls above. Each gets few turns, and its queue is often empty, so
	// it would lose many turns before it sees two cuts in a row.
	slightTurn = 16
	// The need grows up to the length of the cut turn, and its wait divided by waitShare. The turn
	// alone is too little: after a cut at 20 ms, the next winner would get about as little.
	waitShare = 2
	// One cut turn adds at most growthTurns times its length to the need. Suppose that a holder
	// hangs from 03:00:00 to 03:00:10, and calls have 10 s. Their backlog then shrinks by itself. If
	// the need jumped to 5 s, half of them would queue anew, and many of those would fail.
	growthTurns = 8
	// Each turn that is not cut lowers the need by turnFade. Suppose that eight workers each wait
	// for 7 s of their 10 s, and one holder is slow at 03:00. With a need of 4 s they would keep
	// overtaking each other, although all of them fit in the order of arrival.
	turnFade = 16
	// A late call lowers the need by idleFade, if its client had no turn while it waited. Suppose
	// that one of six replicas has learned a need of 5 s, and the others one of 1 s. They then get
	// all turns, and the first has none that could lower its need.
	idleFade = 8
	// A call heeds the last cut for cutMemory times its own time limit. Suppose that a batch with a
	// deadline of an hour is cut at 03:00, and leaves a need of many minutes. Workers with 5 s keep
	// the queue alive, and all their calls would be late long after that.
	cutMemory = 4
)

// A place says where a lock's call has waited. It is zero if the call has not been in a queue.
type place struct {
	queue string
	since time.Time // of its queueEntry
}

// A turn is one call's time with the lock.
type turn struct {
	queuedAt, endedAt, deadline time.Time
	held                        time.Duration
}

func (t turn) waited() time.Duration { return t.endedAt.Sub(t.queuedAt) - t.held }

func (t turn) isFinished() bool { return t.endedAt.Before(t.deadline) }

// isCut reports whether the wait has left the work too little time. Work that has had most of its
// call's time was too slow, and another order would not have saved it.
func (t turn) isCut() bool { return !t.isFinished() && t.waited() > t.held }

// learn changes the need after a turn. One cut turn is usually no overload: a sweeper may work
// until its deadline on purpose. A second cut during one call's wait is.
func (w *cutWork) learn(t turn) {
	w.turnAt = t.endedAt
	w.hangs.learn(t)
	if w.hangs.explains(t) {
		w.need = 0
		return
	}
	if !t.isCut() {
		w.need -= w.need / turnFade
		return
	}
	isSecondCut := w.cutAt.After(t.queuedAt)
	isSlight := t.held < t.waited()/slightTurn
	if isSecondCut || isSlight {
		w.need = min(t.held+t.waited()/waitShare, w.need+growthTurns*t.held)
	} else {
		w.need = 0
	}
	w.cutAt = t.endedAt
}

// isLate reports whether a call that has waited since the given time has too little time left.
func (w *cutWork) isLate(since, deadline, now time.Time) bool {
	isRecent := now.Sub(w.cutAt)/cutMemory < deadline.Sub(since)
	return w.need > 0 && isRecent && deadline.Sub(now) < w.need
}

// noteLateCall lowers the need if the client has had no turn since the call began to wait.
func (w *cutWork) noteLateCall(since time.Time) {
	if w.turnAt.Before(since) {
		w.need -= w.need / idleFade
	}
}

// hangingWork keeps the order of arrival for quick calls beside hanging ones. Suppose that five
// calls of 5 ms and two that hang come each second, all with a deadline of 5 s. In that order, a
// hanging call wins with 0.5 s left, and all quick calls finish. If cutWork gave each winner 2.5 s,
// no hanging call would finish either, and most quick ones would run out of time behind them.
//
// Work that is merely long looks the same until one such call finishes. The order of arrival then
// stays too, because trying a longer turn costs the quick calls that wait behind it.
type hangingWork struct {
	longest time.Duration // of the finished turns
	doubt   int           // for how many more unfinished turns the overlong ones count
	credit  int           // how many more unfinished turns the finished ones outweigh
}

const (
	// An unfinished turn is overlong if it outlasts the longest finished one, plus that divided by
	// overlongMargin. Suppose that work of 100 to 105 ms ignores its context. Without the margin, a
	// turn that ends just after its deadline would often count as hanging.
	overlongMargin = 2
	// Each unfinished turn lowers the longest by longestFade. Suppose that one call takes 2 s at
	// 03:00, and others hang from then on. None of their turns of 0.5 s would ever be overlong.
	longestFade = 16
	// Each overlong turn counts for doubtTurns unfinished ones. Suppose that the other calls take up
	// to 500 ms. Most hanging calls then win too late to outlast them, and look like an overload.
	doubtTurns = 4
	// A finished turn outweighs creditPerTurn unfinished ones. Suppose that all work of 5 ms takes a
	// second from 03:00 on. Its cut turns are overlong, but more time would help, and the order of
	// arrival no longer serves any call.
	creditPerTurn = 3
	// maxTurns limits both counts, so that an hour without an overload does not hide the next.
	maxTurns = 16
)

func (h *hangingWork) learn(t turn) {
	if t.isFinished() {
		h.longest = max(h.longest, t.held)
		h.credit = min(h.credit+creditPerTurn, maxTurns)
		return
	}
	if t.held > h.longest+h.longest/overlongMargin {
		h.doubt = min(h.doubt+doubtTurns, maxTurns)
	} else {
		h.doubt = max(h.doubt-1, 0)
	}
	h.longest -= h.longest / longestFade
	h.credit = max(h.credit-1, 0)
}

// explains reports whether the work of the last turn seems to hang, while enough others finish.
func (h *hangingWork) explains(t turn) bool {
	return !t.isFinished() && h.doubt > 0 && h.credit > 0
}

// noteTurn passes the turn of l, whose work under ctx has just returned, to the calls that wait.
// A lock that was held only to wait for another holder is no turn. Suppose that "b" is held for an
// hour, and calls of DoAll hold "a" until their deadlines while they wait for it. More time would
// not help them, and the other calls for "a" would queue anew and fail.
func (qs *waitQueues) noteTurn(ctx context.Context, l *Lock) {
	deadline, ok := ctx.Deadline()
	if !ok || l.place.queue == "" {
		return
	}
	t := turn{queuedAt: l.place.since, deadline: deadline,
		held: l.client.clock.Now().Since(l.wonAt), endedAt: time.Now()}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if q := qs.byName[l.place.queue]; q != nil {
		q.work.learn(t)
	}
}

// errLate ends the turn of a call that must queue anew. No caller of the package sees it.
var errLate = errors.New("redlock: the call has too little time left for its work")

// isLate reports whether the head must queue anew. That happens to an entry only once, so it still
// gets a lock that no other call wants.
func (qs *waitQueues) isLate(ctx context.Context, name string, head *queueEntry) bool {
	deadline, ok := ctx.Deadline()
	if !ok || head.queuedAnew {
		return false
	}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return qs.byName[name].work.isLate(head.since, deadline, time.Now())
}

// queueAnew makes a late head count as a call that has just begun, and passes its turn on.
func (qs *waitQueues) queueAnew(name string, head *queueEntry) {
	qs.mu.Lock()
	qs.byName[name].work.noteLateCall(head.since)
	head.since = time.Now()
	head.queuedAnew = true
	qs.mu.Unlock()
	qs.stepBack(name, head)
}
