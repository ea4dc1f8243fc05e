package claim

import (
	"cmp"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

const (
	// MinRecordTTL is the minimum time for which the nodes keep a job's tick records.
	MinRecordTTL = 7 * 24 * time.Hour
	// MaxCatchUpWindow replaces any longer catch-up window, so that sums do not overflow.
	MaxCatchUpWindow = 100 * 365 * 24 * time.Hour

	// maxLongGrace is the longest default Grace of a tick that may wait for a slot.
	maxLongGrace = time.Hour
	// catchUpMargin is how long tick records outlast the catch-up window. A scan can decide to
	// catch up a tick at the very end of the window. The run starts some time after that scan, and
	// its claim still needs the records.
	catchUpMargin = time.Hour
)

// A Tick is one scheduled time of a job, with everything that is needed to claim it.
type Tick struct {
	At       time.Time     // identifies the tick on all replicas
	Next     time.Time     // the job's next scheduled time on this replica; zero if there is none
	Grace    time.Duration // how long after its scheduled time the tick may still start
	Recorder *Recorder     // stores the run result
	Trusted  vote.Set      // nodes whose data for the tick counts, even if they have restarted since
	InSlot   bool          // the claim holds a slot, so it can end early; see blocksSlot

	WaitsForRun     bool          // like Claimer.WaitForRun, but the caller claims the tick again
	EndsIfForgotten bool          // the claim can end with a ForgottenError, as with InSlot
	MaxClaimTime    time.Duration // if not 0, Claim gives up after this time, even within Grace

	// OwnRun, if not nil, is the run lock of a run of the job that is in progress on this replica.
	// The claim then never returns a Grant, so it needs no slot; see yieldToOwnRun.
	OwnRun *redlock.Lock

	// Retry describes the next attempt of an interrupted tick. It is zero for a first attempt.
	Retry ledger.NextAttempt
	// FirstFencing is the fencing token of the first attempt. It is set only together with Retry.
	FirstFencing uint64
	// Offset is that of the tick's record. It is unknown for an on-time claim.
	Offset ledger.Offset
	// ObeysPause means that a pause stops this manual run, as it would stop a scheduled tick.
	ObeysPause bool
	// Waited means that the tick became due during another run of the job, and has waited for that
	// run to end (Claimer.WaitForRun). Such a tick starts late, but does not count as missed.
	Waited bool

	local   time.Time     // the scheduled time on this replica; differs from At after InInterval
	catchUp time.Duration // how long after At the tick may be caught up

	// These fields are set only for a manual run or a rerun.
	minRecordTTL time.Duration // the RecordTTL of the job's own ticks
	origin       ledger.Origin // of a rerun
	commitTo     vote.Set      // the nodes that may get the commit
	deadline     int64         // nodes refuse the commit after this time, in ms; 0 if there is none
}

// NewTick returns the tick at a scheduled time. A grace of 0 selects the default: the time until
// the next tick, at most spec.MaxDefaultGrace.
func NewTick(at, next time.Time, grace time.Duration) Tick {
	return Template{Grace: grace}.Tick(at, next)
}

// A Template holds the settings that all ticks of a job share.
type Template struct {
	Grace         time.Duration // 0 selects the default; see NewTick
	CatchUpWindow time.Duration // how long after its scheduled time a tick may be caught up
	Recorder      *Recorder

	graceLimit time.Duration // replaces spec.MaxDefaultGrace; set by WithLongGrace
}

// WithLongGrace returns the Template for ticks that may wait for a slot. A tick's default Grace is
// the time until the next tick, but normally at most spec.MaxDefaultGrace (30 s). WithLongGrace
// raises that limit to as much as an hour.
//
// The limit is not raised beyond half of the catch-up window. If a tick waits in vain for its whole
// Grace, the second half of the window then remains to catch the tick up.
func (m Template) WithLongGrace(sp spec.Spec) Template {
	limit := maxLongGrace
	if m.CatchUpWindow > 0 {
		limit = min(m.CatchUpWindow/2, limit)
	}
	// Raise the limit no further than the job's longest interval, such as one minute for a job that
	// runs every minute. The default Grace ends at the next tick anyway. A higher limit would raise
	// MaxGrace, which is costly: Scheduler.Start lists all ticks that were due within MaxGrace, and
	// the nodes keep the records of all those ticks.
	m.graceLimit = max(sp.LongestInterval(limit), spec.MaxDefaultGrace)
	return m
}

// Tick returns the job's tick at a scheduled time.
func (m Template) Tick(at, next time.Time) Tick {
	t := Tick{At: at, local: at, Next: next, Recorder: m.Recorder,
		Grace:   m.MaxGrace(),
		catchUp: min(m.CatchUpWindow, MaxCatchUpWindow)}
	if m.Grace == 0 && !next.IsZero() {
		t.Grace = max(min(t.Grace, next.Sub(at)), time.Millisecond)
	}
	return t
}

// MaxGrace returns the longest Grace that any tick of the job can have.
func (m Template) MaxGrace() time.Duration {
	return cmp.Or(m.Grace, m.graceLimit, spec.MaxDefaultGrace)
}

// InInterval returns t with At rounded down to a multiple of the interval since the Unix epoch.
//
// Suppose that a job runs every ten minutes, counted from each replica's start. One replica fires
// at 03:02, and another at 03:07. Both get an At of 03:00, so they claim the same tick.
func (t Tick) InInterval(interval time.Duration) Tick {
	t.At = spec.LastOnGrid(t.local, interval)
	return t
}

// ID returns the tick's identifier on the nodes: At in Unix milliseconds.
func (t Tick) ID() int64 { return t.At.UnixMilli() }

// Interval returns the time from this tick to the next one on this replica. It is negative if
// there is no next tick.
func (t Tick) Interval() time.Duration { return t.Next.Sub(t.local) }

// coveredFrom returns the tick's scheduled time minus its Grace, in Unix milliseconds. The commit
// stores this time on the nodes. The stored time means that any later tick without a record has not
// run.
func (t Tick) coveredFrom() int64 { return t.local.Add(-t.Grace).UnixMilli() }

// RecordTTL returns how long the nodes must keep the job's tick records. The TTL spans two
// intervals, so that even a yearly job finds the record of its last tick. It also outlasts the
// catch-up window.
func (t Tick) RecordTTL() time.Duration {
	ttl := max(MinRecordTTL, t.minRecordTTL, t.catchUp+catchUpMargin)
	if t.Next.IsZero() {
		return ttl
	}
	return max(ttl, 2*t.Next.Sub(t.At)+t.Grace)
}

// soonDueOn returns the nodes whose clocks were behind the tick's scheduled time by less than d
// when they answered the claim.
//
// A node refuses a claim until the tick is due by the node's own clock. If that clock is 20 ms
// behind, the node will vote for the next try, so the caller does not count the node as failed. If
// the clock is a minute behind, the node will refuse the next try too, and does count as failed.
func (t Tick) soonDueOn(reads []vote.Read, d time.Duration) (nodes vote.Set) {
	for i, r := range reads {
		if early := t.ID() - r.Time; r.Answered && early > 0 && early < d.Milliseconds() {
			nodes |= 1 << i
		}
	}
	return nodes
}
