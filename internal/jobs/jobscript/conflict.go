package jobscript

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// An Announcer is the replica that announces a job.
type Announcer struct {
	Replica string        // its identity
	Age     time.Duration // for how long it has had the job with this schedule

	// For a row; see former.lua.
	CountsAfter int64 // only later ticks count; in ms
	Absent      int64 // when the replica last saw the row deleted or invalid, in ms; 0 if unknown
	Stopped     bool  // the row is deleted or invalid
}

// String encodes the announcer for announce.lua.
func (a Announcer) String() string {
	text := fmt.Sprintf("%d %s", a.Age.Milliseconds(), a.Replica)
	switch {
	case a.Stopped:
		return "stopped:" + text
	case a.CountsAfter > 0, a.Absent > 0:
		return fmt.Sprintf("%d,%d:%s", max(a.CountsAfter, 0), max(a.Absent, 0), text)
	}
	return text
}

// A ScheduleConflict says that live replicas have different schedules for a job; see conflict.lua.
// The zero value means that there is no conflict.
type ScheduleConflict struct {
	Until int64 // in ms, by the node's clock; replicas that still disagree keep extending it
	Sides [2]ConflictSide
}

// A ConflictSide is one schedule of a ScheduleConflict.
type ConflictSide struct {
	Replica  string // one replica that has it; "" if that is unknown
	Schedule string // the description
}

// InForce reports whether there is a conflict.
func (c ScheduleConflict) InForce() bool { return c.Until > 0 }

// parseConflict parses the field conflict. It ignores a damaged field, which must not make the
// job's ticks unreadable.
func parseConflict(text string) ScheduleConflict {
	until, rest, err := script.CutNumber(" " + text)
	if err != nil {
		return ScheduleConflict{}
	}
	texts, err := script.CutTexts(rest)
	if err != nil || len(texts) != 4 {
		return ScheduleConflict{}
	}
	return ScheduleConflict{until, [2]ConflictSide{{texts[0], texts[1]}, {texts[2], texts[3]}}}
}
