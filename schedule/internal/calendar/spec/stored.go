package spec

import (
	"cmp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/ticktime"
)

// A Stored is a schedule as a client without the job knows it: from its description on the nodes.
type Stored struct {
	Other
	description string
	former      []jobscript.FormerSchedule
}

// NewStored returns the schedule with a description. former lists the job's earlier schedules.
func NewStored(description string, former []jobscript.FormerSchedule) Stored {
	return Stored{Empty(time.UTC).Other(description), description, former}
}

// NextCertain returns the first time later than after that follows from a stored description and
// its zones alone, or zero. Without the DST policy, a time of day that the clocks skip has no tick.
//
// A zone without a name counts only if it is stored with one offset all year; see Spec.Zones.
func NextCertain(description, zones string, after time.Time) time.Time {
	s := Empty(time.UTC)
	s.Bounds.DSTPolicy = gocron.DaylightSavingsTimeSkip
	last := zones[strings.LastIndex(zones, ";")+1:]
	if seasons := ticktime.DecodeZones(last); len(seasons) == 2 { // it cannot be loaded
		name, _, _ := strings.Cut(last, ",")
		_, january := time.Time{}.In(seasons[0]).Zone()
		if _, july := (time.Time{}).In(seasons[1]).Zone(); january == july {
			s.Location = time.FixedZone(name, january)
		}
	}
	return Stored{Other: s.Other(description)}.Next(after).UTC()
}

// Next returns the first scheduled time later than after. It returns zero if the schedule has
// ended, is a list of times, or has a shortened description.
func (s Stored) Next(after time.Time) time.Time {
	next := s.spec().NextTimes(after, 1)
	if len(next) > 0 && next[0].Before(gocronx.Never) && s.spec().Includes(next[0]) {
		return next[0]
	}
	return time.Time{}
}

// ShowsItsTimes reports whether the schedule's times follow from its description. They do not for a
// list, for every second day, in a zone without a name, or if the description is shortened.
func (s Stored) ShowsItsTimes() bool {
	isRebuilt := s.HasRoundedTick() || s.spec().Schedule != nil
	return isRebuilt && len(s.description) < MaxStoredLen-utf8.UTFMax
}

// HasEnded reports whether the schedule is known to have no tick after the given time.
func (s Stored) HasEnded(now time.Time) bool {
	last := cmp.Or(s.once, s.bounds.Bounds.StopAt)
	return !last.IsZero() && last.Before(now)
}

// Keeps reports whether the schedule is known to still have a past tick of the job, if only with
// another offset.
func (s Stored) Keeps(at time.Time) bool {
	changed := false
	for _, f := range s.former {
		if f.Description == s.description || (f.Until < at.UnixMilli() && !s.isOnlyOf(f, at)) {
			continue
		}
		changed = true
		if s.has(at.Add(s.Offset - NewStored(f.Description, nil).Offset)) {
			return true
		}
	}
	return !changed || s.has(at)
}

// isOnlyOf reports whether a former schedule has a time, and the present one is known to lack it.
// Suppose that a rolling deploy stores a new schedule at 02:59. An old replica still runs its own
// tick of 03:00, although that time is after the change.
func (s Stored) isOnlyOf(former jobscript.FormerSchedule, at time.Time) bool {
	return !s.has(at) && !s.Next(at).IsZero() && NewStored(former.Description, nil).has(at)
}

// has reports whether the description shows a tick. That of a list names its first and last time.
func (s Stored) has(at time.Time) bool {
	calendar := boundsPattern.FindStringSubmatch(s.description)[1]
	return s.spec().Has(at) || strings.Contains(calendar, at.Add(-s.Offset).UTC().Format(time.RFC3339))
}
