package spec

import (
	"errors"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

// maxZones limits the cache of zones. There are about 600, but a path has endless spellings.
const maxZones = 1024

// zones caches the time zones that crontabs name. Each load reads a file, and takes kilobytes.
var zones = struct {
	sync.Mutex
	byName map[string]*time.Location
}{byName: make(map[string]*time.Location)}

// namedZone is like time.LoadLocation, but its callers share the result.
func namedZone(name string) (*time.Location, error) {
	zones.Lock()
	defer zones.Unlock()
	if zone := zones.byName[name]; zone != nil {
		return zone, nil
	}
	zone, err := time.LoadLocation(name)
	if err == nil && len(zones.byName) < maxZones {
		zones.byName[name] = zone
	}
	return zone, err
}

// location returns the zone in which the crontab is read: its own, or else the job's.
func (tab crontab) location(ofJob *time.Location) (*time.Location, error) {
	name, named := tab.zoneName()
	if !named || name == "Local" {
		return ofJob, nil
	}
	zone, err := namedZone(name)
	if err == nil {
		return zone, nil
	}
	advice, plain := "a name such as Europe/Berlin", withoutQuotes(toASCII(name))
	if _, err := namedZone(plain); err == nil && plain != "" {
		advice = safetext.Quoted(plain)
	}
	return nil, &Error{Reason: "the time zone " + safetext.Quoted(name) + " is unknown: write " + advice,
		Hint: gocronx.Printable(err).Error(), cause: errors.Join(gocron.ErrCronJobParse, err)}
}

// Zone returns the time zone of the schedule. A crontab's own zone takes priority over Location.
func (s Spec) Zone() *time.Location {
	if cron, ok := s.Schedule.(gocron.CronJobSchedule); ok {
		if zone, err := parseCrontab(cron.Crontab).location(s.Location); err == nil {
			return zone
		}
	}
	return s.Location
}
