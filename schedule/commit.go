package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// What follows a claim that was won, on time or late: the commit, and then the run lock.

// A grant is a tick that this replica is to run.
type grant struct {
	at      time.Time
	fencing uint64
	owner   string        // owner token of the claim
	lock    *redlock.Lock // the run lock; nil under OverlapAllow
	votes   int
	took    time.Duration // from the first message to the commit
	record  *record       // of its end
	earlier int           // attempts before this one
	repeats bool          // without an end on record the tick may be run again
	manual  bool
	missed  bool // it is run late
	begun   bool // gocron has called the task; only its goroutine for this run uses it
}

// The states that a mark can have.
const (
	stateRun  = script.StateRun
	stateOnce = script.StateOnce
	stateTry  = script.StateTry
	stateSkip = script.StateSkip
)

// begins is the state of a tick that is about to run. Without a run lock nobody can see whether a run
// without an end is still under way, so nothing is promised then.
func (c *claimer) begins(d due) string {
	switch {
	case d.again.Number > 0:
		return strconv.Itoa(d.again.Number)
	case c.attempts > 1:
		return stateTry
	case d.record != nil && c.overlap == OverlapSkip:
		return stateOnce
	}
	return stateRun
}

// proceed goes on after a claim was won, for a tick that nobody else can have run. It begins the
// tick or passes it over, and frees the claim lock.
func (c *claimer) proceed(
	ctx context.Context, d due, out quorum.Outcome, ttl time.Duration,
) answer {
	if err := ctx.Err(); err != nil {
		out.Free()
		return answer{err: c.refusal(ErrTickUndecided, d,
			quorum.Outcome{Verdict: quorum.NoQuorum, Votes: out.Votes, Err: err}, "")}
	}
	if c.steady {
		ctx = context.WithoutCancel(ctx)
	}
	a := c.begin(ctx, d, out, ttl, true)
	if a.grant != nil && a.grant.lock != nil {
		out.FreeSoon() // rivals find the mark, and need no claim
	} else {
		out.Free()
	}
	return a
}

// begin commits a tick and gets the run lock. The run lock comes after the commit: if a replica dies
// before its commit, there is no run lock that would make the next one skip the tick. If the run lock
// is held, a tick that is on time is passed over; a late one is tried again.
func (c *claimer) begin(
	ctx context.Context, d due, out quorum.Outcome, ttl time.Duration, onTime bool,
) answer {
	if committed, failed := c.commit(ctx, d, out, ttl, c.begins(d)); !committed {
		return answer{err: failed}
	}
	lock, state, err := c.runLock(ctx, out, ttl)
	switch {
	case state == stateRun:
		got := d.granted(out)
		got.lock, got.repeats = lock, c.attempts > 1
		return answer{grant: got}
	case state == stateSkip && onTime:
		if committed, failed := c.commit(ctx, d, out, ttl, stateSkip); !committed {
			return answer{err: failed}
		}
		d.granted(out).skipped()
		return answer{final: true, err: &tickError{kind: ErrTickOverlap, job: c.job, at: d.at,
			why: "the run before is still under way", cause: err}}
	}
	c.keepUnstarted(out.Token, d) // on record, but nobody else will run it: ask again
	return answer{final: errors.Is(err, redlock.ErrClosed),
		err: &tickError{kind: ErrTickUndecided, job: c.job, at: d.at,
			why: "its run did not begin", cause: err}}
}

// granted makes the grant of a claim that was won.
func (d due) granted(out quorum.Outcome) *grant {
	return &grant{at: d.at.UTC(), fencing: out.Fencing, owner: out.Token, votes: out.Votes,
		record: d.record, earlier: max(d.again.Number-1, 0)}
}

// runLock gets the lock that keeps runs apart, if there is one, for a claim that was won. It
// returns the state to put on record, or "" and the reason if the run must not begin.
func (c *claimer) runLock(
	ctx context.Context, out quorum.Outcome, ttl time.Duration,
) (lock *redlock.Lock, state string, err error) {
	if c.overlap == OverlapSkip {
		got, err := c.access.Lock(ctx, bridge.RunLock+c.job, false)
		switch {
		case errors.Is(err, redlock.ErrHeld):
			return nil, stateSkip, err
		case errors.Is(err, redlock.ErrNoQuorum):
			return nil, "", err
		case err != nil: // ErrClosed, or ctx ended before the first message
			out := quorum.Outcome{Verdict: quorum.NoQuorum, Err: ctx.Err()}
			if errors.Is(err, redlock.ErrClosed) {
				out.Err = quorum.ErrStopped
			}
			return nil, "", c.access.Error("tick", c.job, out)
		}
		lock = got.(*redlock.Lock)
	}
	if err := c.overtaken(ctx, out, ttl); err != nil {
		if lock != nil {
			_ = lock.Unlock(ctx)
		}
		return nil, "", err
	}
	return lock, stateRun, nil
}

// overtaken returns an error if a later claim may have been won since this one, as after this
// process stood still. Then a later tick may have run, with a larger fencing token.
//
// There can be none while this claim is valid. After that the nodes tell: every grant raises the
// fencing register, so there was none if a majority still has the token of this claim. Whoever
// claims from now on finds the run lock taken. To ask for the tick again would be enough, too, but
// on a busy machine, where this happens to many ticks at once, it would take three times as long.
func (c *claimer) overtaken(ctx context.Context, out quorum.Outcome, ttl time.Duration) error {
	if c.access.Engine.Validity(ttl, out.Started) > 0 {
		return nil
	}
	seen, err := c.access.Engine.Inspect(ctx, "ql:job:"+c.job)
	found := quorum.Outcome{Verdict: quorum.NoQuorum, Err: err}
	for i, s := range seen {
		switch {
		case s.Err != nil:
			found.Errs = append(found.Errs, quorum.NodeErr{Node: i, Err: s.Err})
		case s.Register == out.Fencing:
			found.Votes++
		}
	}
	if found.Votes >= c.access.Engine.Quorum() {
		return nil
	}
	return fmt.Errorf("this replica stood still, and a later run may have begun meanwhile: %w",
		c.access.Error("tick", c.job, found))
}

// commit puts the tick on record and reports whether a majority has it.
func (c *claimer) commit(
	ctx context.Context, d due, out quorum.Outcome, ttl time.Duration, state string,
) (bool, error) {
	committed, errs, err := c.access.Engine.CommitTick(ctx, quorum.Commit{
		Name: "ql:job:" + c.job, Token: out.Token, Tick: d.ms(), Fencing: out.Fencing,
		State: state, Grace: d.grace, Life: d.life(), From: d.from(),
		Started: out.Started, TTL: ttl,
	}, c.commitNodes(d, out))
	if committed {
		return true, nil
	}
	c.keepUnstarted(out.Token, d)
	return false, c.refusal(ErrTickUndecided, d,
		quorum.Outcome{Verdict: quorum.NoQuorum, Votes: out.Votes, Errs: errs, Err: err},
		"it could not be put on record")
}

// commitNodes are the nodes that get a commit: all that granted the claim, also those that did so too
// late to be needed for it. But if the tick may have had several attempts, a node that has one of them,
// or an end, must be among any majority that takes the commit. So those that forgot get none.
func (c *claimer) commitNodes(d due, out quorum.Outcome) quorum.Set {
	if d.again.Number > 0 {
		return d.again.Nodes
	}
	nodes := out.Hold.Voters()
	mayHaveRun := func(r quorum.Read) bool { return r.Owner != "" || r.Time-d.ms() > attemptAfter.Milliseconds() }
	if c.attempts > 1 && slices.ContainsFunc(out.Reads, mayHaveRun) {
		for i, r := range out.Reads {
			if !r.Knows {
				nodes &^= 1 << i
			}
		}
	}
	return nodes
}

// unstartedLasts is longer than it takes until old ticks are looked at.
const unstartedLasts = 10 * time.Minute

// keepUnstarted remembers an attempt of ours that did not start its tick, for as long as somebody
// here may ask for that.
func (c *claimer) keepUnstarted(token string, d due) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unstarted == nil {
		c.unstarted = make(map[string]time.Time)
	}
	for old, end := range c.unstarted {
		if end.Before(now) {
			delete(c.unstarted, old)
		}
	}
	c.unstarted[token] = now.Add(d.grace + unstartedLasts)
}

func (c *claimer) isUnstarted(token string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.unstarted[token]
	return ok
}
