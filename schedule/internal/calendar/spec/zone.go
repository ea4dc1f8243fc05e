package spec

import (
	"errors"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// maxZones limits a zoneCache. There are about 600 zones, but a path has endless spellings.
const maxZones = 1024

// A zoneCache shares time zones, because each load reads a file and takes kilobytes.
type zoneCache struct {
	mu    sync.Mutex
	zones map[string]*time.Location
}

var namedZones, storedZones, jobZones zoneCache

func (c *zoneCache) get(
	key string, load func(string) (*time.Location, error),
) (*time.Location, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if zone, ok := c.zones[key]; ok {
		return zone, nil
	}
	if c.zones == nil {
		c.zones = make(map[string]*time.Location)
	}
	key = strings.Clone(key) // it may be a part of a long text
	zone, err := load(key)
	if err == nil && len(c.zones) < maxZones {
		c.zones[key] = zone
	}
	return zone, err
}

// namedZone is like time.LoadLocation, but its callers share the result.
func namedZone(name string) (*time.Location, error) { return namedZones.get(name, time.LoadLocation) }

// sharedZone returns an earlier copy of a zone, if there is one. A source may load a zone for each row.
func sharedZone(zone *time.Location) *time.Location {
	first, _ := jobZones.get(zone.String(), func(string) (*time.Location, error) { return zone, nil })
	if reflect.DeepEqual(first, zone) {
		return first
	}
	return zone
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
