package once

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

const (
	// maxClockLead is how early a tick may start by this machine's clock. The nodes' clocks decide
	// when a tick is due. Without this limit, nodes that wrongly show next year would make the
	// replica run and commit all ticks until then.
	maxClockLead = time.Minute
	// plainHeadStart is how long a replica waits before it runs a tick that WithSpread has delayed,
	// so that a replica without checkpoints can go first; see facts.leavesToPlain.
	plainHeadStart = 5 * time.Second
	// retryHeadStart is how much longer than its peers a replica waits for the retry of a tick,
	// after its own attempt has failed. Without this wait, the replica that is nearest to the
	// database would always be the first to claim the retry. A tick that fails only on that replica
	// would then never commit.
	retryHeadStart = time.Second
)

// facts is what a replica knows about a job.
type facts struct {
	plan       plan
	checkpoint Checkpoint
	now        time.Time // by the nodes' clocks
	localNow   time.Time // by this machine's clock
	paused     bool
	attempts   attempts
	runs       []ledger.Run // oldest first; empty before the nodes are read
	runsSince  time.Time    // see ledger.Runs.Since
}

// An action is what a replica does next for a job.
type action uint8

const (
	rest        action = iota // no tick is due
	setNext                   // store the oldest tick as Next, so that it is owed after a restart
	adopt                     // move the checkpoint past ticks that ran without it
	enable                    // move the checkpoint to the Since of a row that is enabled again
	merge                     // raise Next to the first tick after an edit, and keep Done
	awaitClock                // the nodes' clocks are far ahead of this machine's
	awaitResume               // the job is paused
	awaitPlain                // see plainHeadStart
	backOff                   // the last attempt was too recent
	run
)

// movesOnly reports whether the action moves the checkpoint although no tick may be due.
func (a action) movesOnly() bool { return a == setNext || a == enable || a == merge }

// A decision is an action with its arguments.
type decision struct {
	action action
	at     time.Time  // the oldest tick that is not done
	to     Checkpoint // for an action that moves the checkpoint
}

// decide returns what to do next. It is pure. The examples are about an hourly job that is done
// through 09:00.
func decide(f facts) decision {
	p, c := f.plan, f.checkpoint
	d := decision{action: run, at: p.oldest(c)}
	due := p.due(d.at)
	ran := f.ranPlain(d.at)
	since := p.enabledAt(c)
	switch lapsed := p.firstLapsed(c); {
	case since.After(f.now):
		// The row is enabled again, but with a Since of tomorrow. The application may still correct
		// that Since, so the checkpoint does not move yet. Once stored in the checkpoint, the start
		// of the next period would be final.
		d.action = rest
	case !since.IsZero():
		d.action = enable
		d.to = p.startingAt(Checkpoint{Next: d.at}, since)
	case lapsed.Before(p.spec.Bounds.StartAt):
		// The job had run out of ticks, and is renewed with a WithStartAt of 15:00. Set Next to
		// lapsed, the first scheduled time after Done, which is 10:00. From that Next,
		// plan.previous can see that WithStartAt gives up the ticks of 10:00 to 14:00, and leaves
		// out their periods. Otherwise the tick of 15:00 would cover all the time from 09:00.
		d.action = setNext
		d.to = Checkpoint{c.Done, lapsed}
	case d.at.Before(c.Next), c.isInverted():
		// Set Next to the oldest tick. Either a new schedule has added a tick at 09:30, before the
		// stored Next of 10:00, or an operator has raised Done past Next.
		//
		// The first condition tests Before, and not inequality, so it only lowers Next. Otherwise a
		// replica that still has the old schedule would raise Next to 10:00 again. Old and new
		// replicas would then keep undoing each other's move.
		d.action = setNext
		d.to = Checkpoint{c.Done, d.at}
	case p.isReplacedByEdit(c, d.at):
		d.action = merge
		d.to = Checkpoint{c.Done, d.at}
	case due.After(f.now):
		d.action = rest
	case isAhead(due, f.localNow):
		d.action = awaitClock
	case f.paused:
		d.action = awaitResume
	case !ran.IsZero():
		d.action = adopt
		d.to = p.past(ran)
		d.to.Next = clock.Later(d.to.Next, d.at)
	case f.leavesToPlain(due):
		d.action = awaitPlain
	case f.attempts.at.Equal(d.at) && f.now.Before(f.attempts.ownRetryAt()):
		// A backoff applies only to the tick that has failed. Suppose that Skip gives up 10:00
		// during its backoff, and that 11:00 is due. Without the test of attempts.at, the action
		// for 11:00 would be backOff. loop.step resets the attempts at once, so 11:00 would still
		// run, but this replica would not wait for its turn to claim that tick.
		d.action = backOff
	}
	return d
}

// leavesToPlain reports whether this replica must still wait, so that a replica without checkpoints
// can run a tick first. The argument due is the time at which the tick became due.
//
// Suppose that WithSpread delays a job by 13 minutes. A replica without checkpoints claims the tick
// of 10:00 under the time 10:13, but this replica claims it under the time 10:00. Both claims can
// succeed, so the tick could run twice. This replica therefore waits for plainHeadStart, after
// which the history shows the other replica's run.
//
// The replica waits only if the job has a spread, and the newest run in the history is plain.
func (f facts) leavesToPlain(due time.Time) bool {
	if f.plan.delay <= 0 || f.now.Sub(due) >= plainHeadStart {
		return false
	}
	return len(f.runs) > 0 && !f.runs[len(f.runs)-1].HasCheckpoint
}

// isAhead reports whether t is too far after now for the usual error of a clock.
func isAhead(t, now time.Time) bool { return t.Sub(now) > maxClockLead }

// lacksCommit reports whether the nodes show a commit that the checkpoint lacks, as after a restore
// of the database, or on a standby that lags.
func (f facts) lacksCommit() bool {
	return slices.ContainsFunc(f.runs, func(r ledger.Run) bool {
		return r.HasCheckpoint && r.Status == ledger.StatusDone && r.At.After(f.checkpoint.Done)
	})
}

// started lists the statuses of a tick whose function may have been called.
var started = []ledger.Status{
	ledger.StatusDone, ledger.StatusFailed, ledger.StatusLost, ledger.StatusTaken,
}

// ranPlain returns the time through which replicas without checkpoints have run the job, or the
// zero time. The argument from is the oldest owed tick.
//
// Suppose that an hourly job is done through 09:00. A deploy is then rolled back, and the old
// release runs 10:00 and 11:00 without WithExactlyOnce. When the new release returns, it must not
// repeat those two ticks, so the result is 11:00. The result stops before the first tick that has
// had no plain run, because that tick is still owed.
//
// The history is the only evidence of plain runs, so the rule has two limits:
//
//   - If Redis loses the history before a replica with checkpoints has read the history, the ticks
//     of the plain runs are repeated.
//   - If the plain runs go on for long, the history no longer reaches back to the oldest owed tick.
//     All ticks from before the history then count as done, even those that never ran.
func (f facts) ranPlain(from time.Time) (through time.Time) {
	// Ignore all plain runs in two cases. If the checkpoint lacks a commit, the database may have
	// been restored, and has then also lost what the plain runs wrote. And in a backfill, the
	// operator wants the ticks to run again.
	if f.lacksCommit() || f.plan.isBackfilling(f.checkpoint) {
		return through
	}
	p := f.plan
	for _, r := range f.runs {
		switch at := p.scheduledTime(r); {
		case r.Manual, !at.After(f.checkpoint.Done):
		case at.Before(from) && !p.isTick(at) && !at.Before(p.earliest()):
			// Ignore a run that precedes the oldest owed tick, and whose time is not a tick. For
			// example, a replica with a spread of 13 minutes has recorded the tick of 09:00 as
			// 09:13. That tick is already done.
			//
			// The last condition excludes a run from before the row's Since. Such a run is a tick
			// of the row's former schedule, so it must not be ignored.
		case r.HasCheckpoint, r.Status == ledger.StatusSkipped:
			// This tick is not done, so the result must not pass it. Either an attempt with a
			// checkpoint has not committed, or a replica without checkpoints has skipped the tick.
			//
			// Suppose that 10:00 was skipped, and 11:00 has a plain run. The result must be zero.
			// Otherwise the checkpoint would move past 10:00, which never ran. The check in the
			// next case is not enough, because that check needs a history that is complete from
			// 10:00 on. If instead 11:00 was skipped between plain runs of 10:00 and 12:00, the
			// result is 10:00.
			if at.Equal(from) || !through.IsZero() {
				return through
			}
		case slices.Contains(started, r.Status):
			// Assume that the ticks from before the history have run. Suppose that plain runs have
			// covered 10:00, 11:00 and 12:00, but the history reaches back only to 11:30. Without this
			// assumption, 10:00 would look owed, and all three ticks would be repeated.
			if !f.runsSince.Before(from) {
				through = clock.Later(through, p.lastTime(clock.Earlier(f.runsSince, at)))
			}
			// Stop if a tick before this run has had no run. Suppose that the history is complete,
			// and that its first plain run is at 11:00. Then no replica has run 10:00, which stays
			// owed. A run at 10:13 would instead be taken as the tick of 10:00, because a replica
			// with another spread can record that tick under any time before 11:00.
			next := clock.Later(from, p.after(clock.Later(through, f.checkpoint.Done)))
			if !f.runsSince.IsZero() && !at.Before(p.after(next)) {
				return through
			}
			through = at
		}
	}
	return through
}

// attempts is what a replica knows about the failed attempts of one tick, on all replicas.
type attempts struct {
	at      time.Time // the tick
	count   int
	token   uint64 // of the last one
	retryAt time.Time
	probes  int // how often this replica has found that it cannot commit the tick

	own   int // the number of this replica's last attempt, or 0
	peers int // the most peers that it has had after one of its attempts
}

// asOwn marks the last attempt as this replica's, which has the given number of peers.
func (a attempts) asOwn(peers int) attempts {
	a.own = a.count
	a.peers = max(a.peers, peers)
	return a
}

// ownRetryAt returns when this replica tries the tick again. After its own attempt, a replica adds
// retryHeadStart to the backoff until each peer can have had an attempt. For example, a replica
// that has made attempt 1 and has two peers waits longer for attempts 2 and 3.
//
// At least one replica always waits only for the backoff. So a tick that fails on all replicas is
// still retried on time.
func (a attempts) ownRetryAt() time.Time {
	if a.count < a.own+a.peers {
		return a.retryAt.Add(retryHeadStart)
	}
	return a.retryAt
}

// after adds an attempt that has ended. It ignores an attempt that it has already counted.
func (a attempts) after(number int, token uint64, ended time.Time) attempts {
	if token != a.token {
		a.count = max(a.count, number, 1)
		a.token = token
		a.retryAt = ended.Add(a.backoff())
	}
	return a
}

// backoff returns the time between the last attempt and the next.
func (a attempts) backoff() time.Duration { return ledger.Backoff(a.count) }
