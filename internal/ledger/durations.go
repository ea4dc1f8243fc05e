package ledger

import "time"

// Durations on which the writers and the readers of a job's records must agree.
const (
	// MaxDefaultGrace is the longest Grace that a tick has without WithGrace. It is also assumed for
	// a job without a stored schedule.
	MaxDefaultGrace = 30 * time.Second
	// JobTTL is how long a node keeps a job after the last result write for it. Tick records can
	// keep the job longer.
	JobTTL = 7 * 24 * time.Hour
)
