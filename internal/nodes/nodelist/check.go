package nodelist

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// This file is one check: it reads the recorded lists, and decides what follows from them.

// Check records the client's list, unless the client is read-only, and returns all recorded lists,
// newest first. errs lists the nodes that did not answer. Check blocks for at most twice
// NodeTimeout, or until ctx ends.
//
// Only background checks change a client's standing. But after a Check, a read-only client has the
// Refusal that a new client with its list would get.
func (w *Watch) Check(ctx context.Context) (lists []List, errs []member.NodeErr) {
	previous, _, recorded := w.state()
	r := w.read(ctx, previous, recorded)
	all := r.compareAll()
	changed := !w.nodes.Settings().ReadOnly && !r.hasListOf(previous)
	if ctx.Err() == nil && (changed || slices.ContainsFunc(all, isUnsafe)) {
		r, all, _ = w.readAgain(ctx, r, recorded)
	}
	for _, l := range all {
		lists = append(lists, l.List)
	}
	if ctx.Err() != nil { // nodes may only seem to be off
		return lists, r.errs
	}
	if w.nodes.Settings().ReadOnly {
		w.setStanding(r, r.propose(r.inherit(standing{}, all), all))
	}
	w.store(r, all, changed)
	return lists, r.errs
}

// decide is the Check that runs in the background. It also decides the client's standing.
func (w *Watch) decide(ctx context.Context) {
	previous, was, recorded := w.state()
	first := w.read(ctx, previous, recorded)
	r, all := first, first.compareAll()
	inherited := r.regain(r.inherit(was, all), all)
	s := r.propose(inherited, all)
	// Ticks have run under the earlier list without a record on these nodes, so a catch-up would
	// run them again. A lock from that list can outlast its client too, as with a handle. A new
	// quarantine covers both. It spares the nodes of any list that grants, or a stray client could
	// pause the service.
	resumes := s.claims && inherited.waits()
	if resumes && (w.wasCutOff() || !w.nodes.RestartQuarantine(ctx, r.unusedNodes(all))) {
		s = inherited
	}
	changed := !r.hasListOf(previous)
	isNews := s.claims || s.waits() || s.grants() != was.grants()
	if changed || isNews || slices.ContainsFunc(all, isUnsafe) {
		var latest []comparedList
		proposed := s
		r, all, latest = w.readAgain(ctx, r, s.stored(time.Now()))
		if s.claims {
			s = r.confirm(s, latest) // a list that starts at the same time appears only now
		} else {
			s = r.confirm(s, all)
		}
		if s.waits() && !proposed.waits() {
			w.read(ctx, r, s.stored(time.Now()))
		}
	}
	w.setStanding(first, s)
	w.store(r, all, changed)
}

// wasCutOff reports whether the client has lately lacked a majority, so that a missing record does
// not show that a list has gone.
//
// Suppose that the network is down from 03:00 to 03:01, so that all records expire. A wrong replica
// that is back first must not take the service's place, or put the service's nodes in quarantine.
func (w *Watch) wasCutOff() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.cutOffAt) < listLifetime
}

// readAgain is the second call of a check. It records a changed list or standing at once. Beside an
// unsafe list it renews the date of the client's own list, which the other side may be waiting for.
// certain is latest without the unsafe lists that the first call has not shown.
func (w *Watch) readAgain(
	ctx context.Context, first *listReading, s script.Standing,
) (r *listReading, certain, latest []comparedList) {
	r = w.read(ctx, first, s)
	if !r.hasListOf(first) {
		w.NodeRecovered() // the list has changed again, and is not recorded yet
	}
	latest = r.compareAll()
	// A list that appeared only now may have a node under a newer name than the one just read.
	certain = slices.DeleteFunc(slices.Clone(latest), func(l comparedList) bool {
		_, seen := first.stored[l.field]
		return l.Unsafe && !seen
	})
	return r, certain, latest
}

// state returns the last reading, which may be nil, and the client's standing. recorded is for the
// first call of a check. It leaves the record as it is unless the client grants, because another
// client with this list may have resumed already.
func (w *Watch) state() (last *listReading, s standing, recorded script.Standing) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	// Suppose that a replica freezes at 03:00, and that the service changes its nodes by 03:10.
	// When the replica thaws at 04:00, it must not stop the service. Nor must one that has reached
	// only a minority meanwhile. It keeps only enough rank to precede a list that has just begun,
	// because the nodes may have been down instead; see regain.
	lapsed := now.Sub(w.repliedAt) > listLifetime
	if earliest := now.Add(-listWait); lapsed && w.standing.grants() &&
		w.standing.since.Before(earliest) {
		if w.standing.former.IsZero() {
			w.standing.former = w.standing.since
		}
		w.standing.since = earliest
	}
	switch {
	case w.timer == nil:
		recorded.State = script.ListUnranked
	case w.standing.grants():
		recorded = w.standing.stored(now)
	default:
		recorded.State = script.ListUndecided
	}
	return w.last, w.standing, recorded
}

// setStanding keeps a standing. r is the reading from which it was proposed.
//
// Suppose that a new client's first read times out at 03:00:02, and that its second shows an
// earlier list. The client has proposed nothing, so its locks must wait for the next check.
func (w *Watch) setStanding(r *listReading, s standing) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.standing = s
	if s != (standing{}) || r.majorityReplied() {
		w.publish(s)
	}
	if s.waits() {
		w.checkWithin(max(time.Until(s.until), 0) + listSoon)
	}
}

func isUnsafe(l comparedList) bool { return l.Unsafe }

// hasListOf reports whether both readings found the same list. other may be nil.
func (r *listReading) hasListOf(other *listReading) bool {
	return other != nil && slices.Equal(r.nodes, other.nodes)
}

// store keeps and reports the result of a check, and schedules the next background check.
func (w *Watch) store(r *listReading, all []comparedList, changed bool) {
	defer func() { w.report(w.Unsafe(), r.errs) }()
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.scheduleNext()
	if w.last != nil && r.began.Before(w.last.began) {
		return // a concurrent check has a newer result
	}
	w.last = r
	if r.majorityReplied() {
		w.repliedAt = r.began
	}
	if !r.hasMajority() {
		w.cutOffAt = r.began
	}
	w.unsafe = nil
	if changed {
		w.changedAt = now
	}
	for _, l := range all {
		if l.Unsafe {
			w.unsafe = append(w.unsafe, l.List)
		} else if l.suspect && now.Sub(w.changedAt) < listWait {
			w.checkWithin(listRecheck)
		}
	}
}

// nodeNameLength is the length of a node's name: 50 random bits.
const nodeNameLength = 10

// read sends lists.lua to each node that is not failing. The call records the list of the previous
// reading, which may be nil, on the nodes that answered then.
func (w *Watch) read(ctx context.Context, previous *listReading, s script.Standing) *listReading {
	commands := make([]*script.Command, w.nodes.Len())
	var field, details string
	if previous != nil {
		field, details = encodeList(previous.nodes, w.identity)
	}
	for i := range commands {
		p := command.ListsParams{Lifetime: listLifetime, Standing: s}
		if !w.nodes.Settings().ReadOnly {
			p.Name = rand.Text()[:nodeNameLength]
			if previous != nil && previous.dates[i] != 0 {
				p.Field = field
				p.Details = details
				p.Date = previous.dates[i]
			}
		}
		commands[i] = w.nodes.Commands().Lists(p)
	}
	if w.IsUnchecked() {
		return w.firstRead(ctx, commands)
	}
	began := time.Now()
	return w.parse(began, w.nodes.ExecAside(ctx, commands))
}

// parse returns the reading that has these answers.
func (w *Watch) parse(began time.Time, answers []member.AsideAnswer) *listReading {
	r := &listReading{began: began, stored: make(map[string]script.StoredList)}
	for i, answer := range answers {
		var reply script.ListsReply
		err := answer.Err
		if !answer.At.IsZero() {
			r.replies++
		}
		if err == nil {
			reply, err = script.ParseLists(answer.Reply)
		}
		if err == nil {
			r.add(w.addrs[i], reply, answer.At.Sub(r.began))
			continue
		}
		r.errs = append(r.errs, member.NodeErr{Node: i, Err: err})
		if w.nodes.Joining().Has(i) {
			r.addOff(w.addrs[i], nodeJoining)
		} else {
			r.addOff(w.addrs[i], nodeOff)
		}
	}
	return r
}
