package status

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

const setbackHeadline = "The nodes' clocks were set back"

// setback says that ticks of the jobs do not run because the nodes' clocks were ahead, or returns
// nil. The cause is in the jobs' records, or only in this replica's timers.
func (v view) setback(jobs ...*job) *message {
	var until time.Time
	for _, j := range jobs {
		until = clock.Later(until, j.BlockedUntil)
	}
	remedy := "To run them, clear the jobs' records as docs/on-call.md describes under “" +
		setbackHeadline + "”"
	if until.IsZero() {
		until = v.setBackFrom
		remedy = "Restart the replicas"
	}
	if until.Sub(v.now) <= ledger.MinSetback {
		return nil
	}
	until = until.Truncate(time.Second)
	return &message{State: "failed", What: "Ticks up to " + v.formatTime(until) +
		" do not run, because the nodes' clocks had already passed them. " + remedy}
}
