package ledger

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A Status is the state or outcome of a tick.
type Status uint8

// The statuses, in the same order as the values of schedule.Fate.
const (
	StatusUnknown Status = iota // too few nodes answer or have data for that time
	StatusOpen                  // no replica runs it yet
	StatusRunning
	StatusTaken // a replica committed it, and no outcome is recorded
	StatusDone
	StatusFailed
	StatusSkipped // the previous run was still in progress
	StatusMissed  // no replica ran it
	StatusLost    // the replica that ran it died
	StatusPaused  // no replica ran it, because the job was paused
	StatusGivenUp // it was owed, and never runs
)

func (f Status) String() string {
	all := [...]string{"unknown", "open", "runs", "taken", "done", "failed", "skipped", "missed",
		"lost", "paused", "given_up"}
	if int(f) >= len(all) {
		return "unknown"
	}
	return all[f]
}

// IsRerunnable reports whether a recorded tick with this status can be rerun.
func (f Status) IsRerunnable() bool {
	switch f {
	case StatusFailed, StatusLost, StatusMissed, StatusSkipped, StatusPaused:
		return true
	}
	return false
}

// A TickStatus describes one tick: its status, its run, and how many nodes support that view.
type TickStatus struct {
	At      time.Time // the scheduled time, in UTC
	Status  Status
	Replica string // identity of the replica that runs or ran it
	Attempt int
	Token   uint64
	Began   time.Time // by that replica's clock
	Took    time.Duration
	Err     string
	Nodes   int // how many nodes support the status

	Offset Offset // from WithSpread, as recorded

	Manual bool   // a manual run; At is the time of the request
	Rerun  bool   // the status is that of a rerun
	Origin Origin // of a rerun

	// For a run in progress whose function has failed; Err is then the last error.
	FailedCalls int
	NextRetry   time.Time // when the following call, or attempt of an owed tick, starts or started

	WaitsForRun bool   // the tick is open, and starts when the previous run has ended
	Waiting     bool   // the tick was missed, and waits for its catch-up run
	DroppedBy   string // identity of the operator who dropped the missed tick
	Cause       Cause  // of a missed tick that has been reported

	// For a job with a checkpoint.
	Owed      bool      // the tick has not committed, and still runs
	Passed    bool      // its run shows no commit, but the checkpoint has passed the tick
	Committed bool      // Passed, and the checkpoint shows a commit in spite of the run's result
	GivenUp   time.Time // when it got StatusGivenUp
	IfDue     bool      // the time was requested, and is owed or given up only if it is a tick

	Unattended bool // Owed, but perhaps no replica has the job

	hasCheckpoint  bool // the run moves a checkpoint
	earlierVersion bool // the tick was claimed by a version that ignores pauses
}

// setOwner sets the fields that follow from the owner token of the tick's claim.
func (f *TickStatus) setOwner(owner string) {
	f.Replica, f.Manual, f.Rerun = vote.Identity(owner), IsManual(owner), IsRerun(owner)
	f.earlierVersion, f.hasCheckpoint = isFromEarlierVersion(owner), HasCheckpoint(owner)
	f.Origin = originOf(owner)
}

// IsTick reports whether a record or a report shows that the job had a tick at a requested time.
func (f TickStatus) IsTick() bool {
	return f.Token != 0 || f.Status == StatusLost || (f.Owed || f.Status == StatusGivenUp) && !f.IfDue
}

// IsUntried reports whether the tick is owed, and no run of it is recorded.
func (f TickStatus) IsUntried() bool { return f.Owed && f.Replica == "" }

const secondLayout = "2006-01-02 15:04:05 UTC"

// String describes the tick in one line that is safe to display.
func (f TickStatus) String() string {
	switch {
	case f.IfDue:
		f.IfDue = false
		return "if a tick was due then: " + f.String()
	case f.Owed && f.Status != StatusRunning:
		return f.describeOwed()
	case f.Passed:
		return "no longer owed, because the checkpoint has passed it" + f.lastAttempt()
	case f.Status == StatusGivenUp:
		return "given up at " + f.GivenUp.UTC().Format(secondLayout) + f.lastAttempt()
	case f.WaitsForRun:
		return "waiting for the previous run to end"
	case f.Waiting:
		return "missed; waiting for its catch-up run"
	case f.DroppedBy != "":
		return "missed; its catch-up run was dropped by " + safetext.Text(f.DroppedBy)
	case f.FailedCalls > 0:
		return fmt.Sprintf("%s; retry %d at %s, after the error: %s", f.describe(), f.FailedCalls,
			f.NextRetry.UTC().Format(secondLayout), safetext.Text(f.Err))
	}
	return f.describe()
}

func (f TickStatus) describeOwed() string {
	text := "owed, and will still run"
	if f.Unattended {
		text = "owed, but runs only if a replica has the job"
	} else if !f.NextRetry.IsZero() {
		text += "; next attempt at " + f.NextRetry.UTC().Format(secondLayout)
	}
	return text + f.lastAttempt()
}

// lastAttempt returns a clause about the last run of a tick with a checkpoint, or "".
func (f TickStatus) lastAttempt() string {
	attempt, by := fmt.Sprintf("; attempt %d", max(f.Attempt, 1)), safetext.Text(f.Replica)
	switch {
	case by == "":
		return ""
	case f.Status == StatusDone:
		return "; it ran on " + by + " before the checkpoint moved back"
	case f.Err != "", f.Status == StatusFailed:
		return attempt + " failed on " + by + ": " + safetext.Text(f.Err)
	}
	return attempt + " on " + by + " was interrupted"
}

// describe describes the tick by its Status.
func (f TickStatus) describe() string {
	by := safetext.Text(f.Replica)
	run := by // the replica and the attempt
	if f.Attempt > 1 {
		run += fmt.Sprintf(", attempt %d,", f.Attempt)
	}
	switch f.Status {
	case StatusOpen:
		if by != "" {
			return "began on " + run +
				" and was interrupted: it is retried if attempts remain"
		}
		return "no replica has claimed it yet"
	case StatusRunning:
		return "running on " + strings.TrimSuffix(run, ",")
	case StatusTaken:
		if f.Began.IsZero() {
			return "taken by " + by + "; no result is recorded, and it may still be running"
		}
		return fmt.Sprintf("ran on %s for %v; the outcome was not recorded", run, roundDuration(f.Took))
	case StatusDone:
		return fmt.Sprintf("ran on %s for %v", run, roundDuration(f.Took))
	case StatusFailed:
		return fmt.Sprintf("failed on %s after %v: %s", run, roundDuration(f.Took), safetext.Text(f.Err))
	case StatusSkipped:
		return "skipped: the previous run was still in progress"
	case StatusPaused:
		return "not run: the job was paused"
	case StatusMissed:
		if f.Cause != CauseUnknown {
			return "no replica ran it: " + f.Cause.Text()
		}
		return "no replica ran it"
	case StatusLost:
		if by == "" {
			return "lost: most nodes restarted after it was due, had just failed over, or evicted" +
				" its record, so it is unknown whether it ran"
		}
		return "lost: began on " + strings.TrimSuffix(run, ",") +
			", but no result is recorded; that replica crashed, stalled or lost its connection"
	}
	if by != "" {
		return "unknown: " + by + " may have run it, but too few nodes answer or have data for that time"
	}
	if f.Nodes > 0 {
		return "unknown: the history of the job does not go back to that time"
	}
	return "unknown: too few nodes answer or have data for that time"
}

// roundDuration rounds a duration for display.
func roundDuration(d time.Duration) time.Duration {
	if d >= time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}
