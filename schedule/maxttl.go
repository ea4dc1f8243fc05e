package schedule

import "github.com/quorumlock/quorumlock/schedule/internal/spec"

// warnOfLongMaxTTL warns if the quarantine after a restart of Redis outlasts the default Grace.
func (s *Scheduler) warnOfLongMaxTTL() {
	if s.access.MaxTTL > spec.MaxDefaultGrace {
		s.log.Warn("schedule: MaxTTL is above the default Grace, so ticks can be missed after Redis"+
			" restarts; lower MaxTTL, and use WithMaxHold for long locks",
			"max_ttl", s.access.MaxTTL, "grace", spec.MaxDefaultGrace)
	}
}
