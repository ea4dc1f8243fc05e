package ledger

import (
	"fmt"
	"strings"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

const secondLayout = "2006-01-02 15:04:05 UTC"

// String describes the tick in one line that is safe to display. The line starts with the tick's
// Word, unless it first has to say whether the tick is owed.
func (t TickStatus) String() string {
	switch {
	case t.IfDue:
		t.IfDue = false
		return "if a tick was due then: " + t.String()
	case t.Owed && t.Status != StatusRunning:
		return t.describeOwed()
	case t.Passed:
		return "no longer owed, because " + t.WhyPassed() + t.lastAttempt()
	case t.Status == StatusGivenUp:
		return string(WordGivenUp) + " at " + t.GivenUp.UTC().Format(secondLayout) + t.lastAttempt()
	}
	return string(t.Word()) + t.details()
}

// WhyPassed returns a clause that says why the tick is no longer owed. t.Passed must be true.
func (t TickStatus) WhyPassed() string {
	if t.Removed {
		return "an edit of the job has removed it"
	}
	return "the checkpoint has passed it"
}

func (t TickStatus) describeOwed() string {
	text := ", and will still run"
	if t.Unattended {
		text = ", but runs only if a replica has the job"
	} else if !t.NextRetry.IsZero() {
		text += "; next attempt at " + t.NextRetry.UTC().Format(secondLayout)
	}
	return string(WordOwed) + text + t.lastAttempt()
}

// lastAttempt returns a clause about the last run of a tick with a checkpoint, or "".
func (t TickStatus) lastAttempt() string {
	attempt, by := fmt.Sprintf("; attempt %d", max(t.Attempt, 1)), safetext.Text(t.Replica)
	switch {
	case by == "":
		return ""
	case t.Status == StatusDone:
		return fmt.Sprintf("; it %s on %s before the checkpoint moved back", WordSucceeded, by)
	case t.Err != "", // a tick that was given up has lost the status of its attempt
		t.Status == StatusFailed: // a job's error can have an empty text
		return fmt.Sprintf("%s %s on %s: %s", attempt, WordFailed, by, safetext.Text(t.Err))
	case t.Status == StatusLost:
		return fmt.Sprintf("%s on %s was %s", attempt, by, WordLost)
	}
	return fmt.Sprintf("%s on %s was %s", attempt, by, WordInterrupted)
}

// details returns the text that follows the tick's Word.
func (t TickStatus) details() string {
	by, took := safetext.Text(t.Replica), clock.Round(t.Took)
	run := by // the replica and the attempt, in the middle of a clause
	if t.Attempt > 1 {
		run += fmt.Sprintf(", attempt %d,", t.Attempt)
	}
	runAtEnd := strings.TrimSuffix(run, ",")
	switch t.Word() {
	case WordOpen:
		return ": no replica has taken it yet"
	case WordQueued:
		return ": it can start when a slot is free and the job has no other run"
	case WordInterrupted:
		return ": began on " + runAtEnd + "; it is retried if attempts remain"
	case WordRunning:
		return " on " + runAtEnd
	case WordRetrying:
		return " on " + runAtEnd + t.lastRetry()
	case WordNoResult:
		if t.Began.IsZero() {
			return ": " + by + " took it, and it may still be running" + t.lastRetry()
		}
		return fmt.Sprintf(": ran on %s for %v", run, took)
	case WordSucceeded:
		return fmt.Sprintf(": ran on %s for %v", run, took)
	case WordFailed:
		return fmt.Sprintf(" on %s after %v: %s", run, took, safetext.Text(t.Err))
	case WordSkipped:
		return ": the previous run was still in progress"
	case WordPaused:
		return ": no replica ran it"
	case WordMissed:
		if t.Cause != CauseUnknown {
			return ": no replica ran it: " + t.Cause.Text()
		}
		return ": no replica ran it"
	case WordWaiting:
		return " for its catch-up run"
	case WordDropped:
		return " by " + safetext.Text(t.DroppedBy) + ": it was missed, and is not caught up"
	case WordLost:
		if by == "" {
			return ": Redis restarted or may otherwise have lost its record, so it is unknown" +
				" whether it ran"
		}
		return ": began on " + runAtEnd + ", but that replica crashed, stalled or was disconnected," +
			" so the run counts as interrupted"
	}
	return ": " + t.whyUnknown()
}

// lastRetry returns a clause about the last failed call of a run, or "".
func (t TickStatus) lastRetry() string {
	if t.FailedCalls == 0 {
		return ""
	}
	return fmt.Sprintf("; retry %d at %s, after the error: %s", t.FailedCalls,
		t.NextRetry.UTC().Format(secondLayout), safetext.Text(t.Err))
}

func (t TickStatus) whyUnknown() string {
	const noData = "Redis is unavailable or has no data for that time"
	switch {
	case t.Restored:
		return "Redis has restarted, and may have lost the record of a run"
	case t.Replica != "":
		return safetext.Text(t.Replica) + " may have run it, but " + noData
	case t.Nodes > 0:
		return "the history of the job does not go back to that time"
	}
	return noData
}

// Remedy says what to do about a tick that can be rerun, in a sentence without its full stop.
func (t TickStatus) Remedy() string {
	switch {
	case t.WasCutShort():
		return "Check how much of the work is done before you rerun it"
	case t.Status == StatusLost:
		return "Check in the job's output whether the work was done before you rerun it"
	case t.Status == StatusFailed: // also a run that was canceled, timed out or lost its lock
		return "Fix any fault that the error shows, and check how much of the work is done before" +
			" you rerun it"
	}
	return "If the work is still needed, rerun it"
}
