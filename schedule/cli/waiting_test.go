package cli

import "testing"

// An operator who does the work with a manual run would otherwise get it twice.
func TestEachActionInAPauseNamesTheTickThatWaitsForCatchUp(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		n := &night{stage: s, job: berlinJob}
		n.catchUpInAPause()
		s.sleepUntil("03:35:00")
		const tick = "wait for a catch-up run: 1, from 2000-01-01 03:00:00 UTC (04:00 CET) on."
		const drop, later = "quorumlock drop pay", "Only a pause delays catch-up"
		s.call("why", "pay", "04:00").want(s.T, exitOK, tick, drop, later)
		s.call("history", "pay").want(s.T, exitOK, tick, drop, later)
		s.call("pause", "pay").want(s.T, exitOK, tick, drop, later)
		n.web.page("/?job=pay&do=run").want(s.T, exitOK, "1 missed tick waiting", "unless you drop them")
		s.call("run", "pay").want(s.T, exitOK, tick, drop, later)
		s.sleepUntil("03:40:00")
		s.call("resume", "pay").want(s.T, exitOK, tick, drop, "may have begun", "cancel pay")
		s.sleepUntil("03:45:00")
		s.call("run", "pay").wantNone(s.T, "catch-up|drop")
	})
}
