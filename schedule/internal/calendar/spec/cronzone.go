package spec

import (
	"cmp"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// ZoneOfCrontabs returns the zone in which a gocron scheduler with the given location reads a
// crontab that names none. gocron loads that zone by the location's name, so the offset of a
// time.FixedZone does not count. The result is nil for the name "Local": gocron then follows the
// zone of the previous run time. It is also nil if location is nil, or cannot be loaded.
func ZoneOfCrontabs(location *time.Location) *time.Location {
	if location == nil || location.String() == "Local" {
		return nil
	}
	zone, _ := namedZone(location.String())
	return zone
}

// zoneOfTimes is Zone with regard to CronZone.
func (s Spec) zoneOfTimes() *time.Location {
	if s.followsCronZone() {
		return s.CronZone
	}
	return s.Zone()
}

func (s Spec) followsCronZone() bool {
	cron, ok := s.Schedule.(gocron.CronJobSchedule)
	return ok && s.CronZone != nil && parseCrontab(cron.Crontab).zone == ""
}

// HidesCronZone reports whether the description names another zone than CronZone, and so lacks one
// of the given run times. In the default location, it names the zone of the job's start time.
func (s Spec) HidesCronZone(times []time.Time) bool {
	if !s.followsCronZone() || s.CronZone.String() == cmp.Or(s.Location.String(), "UTC") {
		return false
	}
	described := Spec{Schedule: s.Schedule, Location: s.Location}
	return slices.ContainsFunc(times, func(at time.Time) bool { return !described.Has(at) })
}
