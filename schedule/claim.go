package schedule

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// A claimer claims the ticks of one job for this replica. It runs a tick in these steps:
//
//	claim lock -> what is on record? -> commit -> run lock -> free the claim lock -> run
//
// Before the run, the commit on a majority makes the tick this replica's for good: nobody else runs
// it, even if this replica dies a moment later. The claim lock orders those who want to commit. The
// run lock keeps two runs of a job apart, under OverlapSkip.
type claimer struct {
	access   bridge.Access
	job      string
	overlap  Overlap
	attempts int              // of a tick, at most; see WithAttempts
	now      func() time.Time // the clock that the schedule goes by
	steady   bool             // wait for a commit that was sent even if the context ends
	turns    *window.Window   // shared by all claimers of a Scheduler or Locker
	peers    peers

	mu sync.Mutex // guards below
	// Owner tokens of our attempts that did not start their tick although their commit may have
	// succeeded, each with the time until which it matters. Their marks do not count. Otherwise
	// nobody would run a tick whose commit succeeded but whose answers were lost (protocol review,
	// T3).
	unstarted map[string]time.Time
}

// An answer is the result of one attempt.
type answer struct {
	grant *grant
	err   error         // why there is no grant
	final bool          // asking again would not help
	wait  time.Duration // before asking again; 0: the usual

	rival  string // the identity in the marks, if the tick was found taken
	marked bool   // there are marks of the tick, or may be, and they are no answer
}

// Between two attempts.
const (
	firstPause = 2 * time.Millisecond
	mostPause  = 50 * time.Millisecond
)

// If many jobs are due at one instant, each replica claims a few at a time, in an order of its own,
// and more of them as long as the replicas do not get in each other's way. If all replicas claimed
// all jobs at once, or in the same order, votes would split and the nodes could not answer in time:
// three replicas with 5,000 jobs then ran only 30 of them.
const (
	firstClaims = 8
	mostClaims  = quorum.MaxBatch
)

// standsBack is how much later than in order of arrival a claim gets its turn, if it has to wait.
// It is random, so that no two replicas go in the same order. It grows with the time that the claim
// has left, so that a tick every second does not wait for those that have half a minute.
func standsBack(left time.Duration) time.Duration { return rand.N(max(left/4, 1)) }

// newTurns makes what all claimers of a Scheduler or Locker share.
func newTurns(nodeTimeout time.Duration) *window.Window {
	return window.New(firstClaims, mostClaims, nodeTimeout/8)
}

// claim gets the tick, or says why not. A peer may have a head start, see peers.
// It tries again as long as the answer can change and the
// tick's patience lasts, and at least once if it gets its turn. It blocks until then, or until ctx
// ends. If it fails, nothing is held.
func (c *claimer) claim(ctx context.Context, d due) (*grant, error) {
	order := ranking{c.job, d.ms()}
	if wait := d.headStart(c.now()); wait > 0 && c.peers.ahead(order, c.access.Identity) {
		c.sleep(ctx, wait) // if something comes in between, insist says what
	}
	came.Add(1)
	leave := true // usually a mark is that of another replica, which runs the tick
	return c.insist(ctx, d, d.patience(c.now()), func(until time.Time) answer {
		a := c.attempt(ctx, d, until, leave)
		leave = leave && !a.marked
		if a.grant != nil || errors.Is(a.err, ErrTickTaken) {
			c.peers.note(order, cmp.Or(a.rival, c.access.Identity))
		}
		return a
	})
}

// insist makes attempts for as long as left, each in its turn.
func (c *claimer) insist(
	ctx context.Context, d due, left time.Duration, attempt func(until time.Time) answer,
) (*grant, error) {
	until := time.Now().Add(left)
	var got answer
	var began time.Time // the first attempt
	for pause := time.Duration(0); ; {
		place, err := c.turns.Enter(ctx, window.Wait{By: until, Closed: c.access.Done,
			Order: standsBack(time.Until(until))})
		if err != nil {
			if got.err == nil {
				got.err = c.noTurn(d, err)
			}
			return nil, got.err
		}
		if began.IsZero() {
			gather(until, runtime.Gosched)
			began = time.Now()
		}
		asked := time.Now()
		got = func() (a answer) {
			defer func() { place.Leave(a.result()) }()
			return attempt(until)
		}()
		if got.grant != nil {
			got.grant.took = time.Since(began)
			return got.grant, nil
		}
		if got.final || ctx.Err() != nil {
			return nil, got.err
		}
		// The winner's commit takes as long as a round, and one to get its run lock.
		pause = min(max(2*pause, firstPause, 2*time.Since(asked)), mostPause)
		wait := pause
		if got.wait > 0 {
			wait, pause = got.wait, 0
		}
		if time.Until(until) <= wait {
			return nil, got.err
		}
		if !c.sleep(ctx, wait) {
			return nil, got.err
		}
	}
}

// noTurn is the error of a tick that the nodes were not asked about.
func (c *claimer) noTurn(d due, err error) error {
	out, why := quorum.Outcome{Verdict: quorum.NoQuorum}, ""
	switch {
	case errors.Is(err, window.ErrClosed):
		out.Err = quorum.ErrStopped
	case errors.Is(err, window.ErrNoTurn):
		why = "the nodes were not asked: too many other ticks went before"
	default:
		out.Err = err
	}
	return c.refusal(ErrTickUndecided, d, out, why)
}

// result says whether more claims may be made at once: more if this one settled its tick, one fewer
// if replicas got in each other's way, half as many if the nodes do not keep up.
func (a answer) result() window.Result {
	var round *redlock.RoundError
	switch {
	case a.grant != nil, errors.Is(a.err, ErrTickTaken):
		return window.Smoothly
	case a.final, a.wait > 0:
		return window.Plain
	case errors.As(a.err, &round) && quorum.FailedBySilence(round.Errs, round.Nodes):
		return window.Badly
	}
	return window.Crossed
}

// sleep waits for d and reports whether nothing came in between.
func (c *claimer) sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
	case <-c.access.Done:
	}
	return false
}

// attempt claims the tick once, with an owner token of its own, and goes on if it may. With leave
// it takes nothing where the tick is on record.
func (c *claimer) attempt(ctx context.Context, d due, until time.Time, leave bool) answer {
	ttl := claimTTL(d.grace, c.access.NodeTimeout, c.access.MaxTTL)
	out := c.access.Engine.Acquire(ctx, quorum.Claim{
		Name: "ql:job:" + c.job, Token: quorum.NewToken(c.access.Identity), TTL: ttl,
		Until: c.attemptEnd(ttl, until), Tick: d.ms(), Life: d.life(), Leave: leave,
	})
	a := c.judge(ctx, d, out, ttl)
	a.marked = out.Verdict == quorum.Won ||
		slices.ContainsFunc(out.Reads, func(r quorum.Read) bool { return r.Owner != "" })
	return a
}

// judge turns the outcome of a claim into an answer. If the tick is free, it commits and gets the
// run lock.
func (c *claimer) judge(
	ctx context.Context, d due, out quorum.Outcome, ttl time.Duration,
) answer {
	verdict, owner, state := quorum.DecideTick(out.Reads, c.isUnstarted)
	switch {
	case out.Err != nil:
		return answer{err: c.refusal(ErrTickUndecided, d, out, ""), final: true}
	case verdict == quorum.TickTaken:
		out.Free()
		out.Verdict, out.Votes, out.Holder, out.Remaining = quorum.Held, 0, owner, 0
		return answer{err: c.refusal(ErrTickTaken, d, out, takenWords(state)), final: true,
			rival: quorum.Identity(owner)}
	case d.tooLate(out.Reads, c.access.Engine.Quorum()):
		out.Free()
		out.Verdict = quorum.NoQuorum
		return answer{err: c.refusal(ErrTickTooLate, d, out, "Grace is over"), final: true}
	case out.Verdict == quorum.Won && verdict == quorum.TickFree:
		return c.proceed(ctx, d, out, ttl)
	case out.Verdict == quorum.Won:
		out.Free()
		out.Verdict, out.Holder = quorum.NoQuorum, owner
		return answer{err: c.refusal(ErrTickUndecided, d, out,
			"what nodes know that did not answer may decide")}
	case out.Early > 0:
		return answer{err: c.refusal(ErrTickTooEarly, d, out, "due in "+out.Early.String()),
			wait: out.Early}
	case out.Verdict == quorum.Held:
		// Whoever has it is about to commit, or has died and will be replaced.
		out.Verdict = quorum.NoQuorum
		return answer{err: c.refusal(ErrTickUndecided, d, out, "claimed, and not committed")}
	}
	return answer{err: c.refusal(ErrTickUndecided, d, out, "")}
}

// attemptEnd is when an attempt is given up: after two messages, one after the other.
func (c *claimer) attemptEnd(ttl time.Duration, until time.Time) time.Time {
	now := time.Now()
	end := now.Add(2 * min(c.access.NodeTimeout, ttl/4))
	if until.After(now) && until.Before(end) {
		return until
	}
	return end
}

func takenWords(state string) string {
	if state == stateSkip {
		return "passed over: the run before was still under way"
	}
	return ""
}

// refusal makes the error of an attempt, from the kind of failure and the outcome of the round.
func (c *claimer) refusal(kind error, d due, out quorum.Outcome, why string) error {
	return &tickError{kind: kind, job: c.job, at: d.at, why: why,
		cause: c.access.Error("tick", c.job, out)}
}
