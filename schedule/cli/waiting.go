package cli

import (
	"fmt"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// A tick that waits for its catch-up run still starts after a manual run has done its work. So each
// action around a pause names such ticks, and how to drop them.

// describeWaiting names the ticks that wait for a catch-up run, or returns "".
func describeWaiting(h ledger.JobHistory) string {
	switch {
	case len(h.Waiting) == 0, h.Restored: // they may have run after the snapshot
		return ""
	case len(h.Waiting) == 1:
		return "The missed tick of " + formatTick(h, h.Waiting[0]) + " waits for its catch-up run."
	}
	return fmt.Sprintf("%d missed ticks wait for their catch-up runs, from %s on.", len(h.Waiting),
		formatTick(h, h.Waiting[0]))
}

// showWaiting prints the job's waiting ticks, if it has any, with a sentence about what follows.
func (t *tool) showWaiting(job string, h ledger.JobHistory, outlook string) {
	if text := describeWaiting(h); text != "" {
		t.out.text("%s %s\nIf that work is done or no longer needed: %s\n", text, outlook,
			t.suggestOn("drop", job))
	}
}

// catchUpOutlook says when the waiting ticks of a job start.
func catchUpOutlook(h ledger.JobHistory) string {
	if h.Pause.Pause().InForce() {
		return "Catch-up starts when you resume the job."
	}
	return "Catch-up starts by itself."
}
