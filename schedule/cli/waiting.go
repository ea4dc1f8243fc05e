package cli

import "github.com/quorumlock/quorumlock/internal/jobs/ledger"

// A tick that waits for its catch-up run still starts after a manual run has done its work. So each
// action around a pause names such ticks, and how to drop them.

// showWaiting prints the ticks that wait for a catch-up run, and reports whether there are any.
func (t *tool) showWaiting(job string, h ledger.JobHistory) bool {
	if len(h.Waiting) == 0 || h.Restored { // they may have run after the snapshot
		return false
	}
	t.out.text("Missed ticks that wait for a catch-up run: %d, from %s on.\n"+
		"Only a pause delays catch-up, and a manual run does not replace it.\n"+
		"If that work is done or no longer needed, drop what has not started: %s\n",
		len(h.Waiting), formatTick(h, h.Waiting[0]), t.suggestOn("drop", job))
	return true
}
