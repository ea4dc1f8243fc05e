package spec

import (
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/ticktime"
)

// A Local converts the time of a tick to the time that its schedule names. The zero value changes
// nothing. The Locals of one tick are equal, whether they come from a Spec or from the nodes.
type Local struct {
	zone   *time.Location // nil for UTC
	offset time.Duration
}

// Time returns at in the schedule's zone, without the spread.
func (l Local) Time(at time.Time) time.Time {
	at = at.Add(-l.offset)
	if l.zone != nil {
		return at.In(l.zone)
	}
	return at
}

// WithoutSpread returns the Local for a time that no spread has delayed.
func (l Local) WithoutSpread() Local { return Local{zone: l.zone} }

// WithOffset returns the Local for a time that a spread has delayed by offset.
func (l Local) WithOffset(offset time.Duration) Local { return Local{l.zone, offset} }

// Local returns the Local of the tick at a time. A tick of an earlier schedule keeps its spread,
// which is unknown: taking off the present one could move the tick to the day before.
func (s Spec) Local(at time.Time) (l Local) {
	if zone := s.Zone(); zone != time.UTC {
		l.zone = storedZone(ticktime.EncodeZones(zone))
		if l.zone == nil || utcOffset(at.In(l.zone)) != utcOffset(at.In(zone)) {
			l.zone = zone // it cannot be loaded by its name
		}
	}
	if s.Bounds.Offset > 0 && s.calendar.after(at.Add(-1)).UnixMilli() == at.UnixMilli() {
		l.offset = s.Bounds.Offset
	}
	return l
}

// StoredLocal returns the Local for the ticks of a stored schedule; see Description and Zones.
func StoredLocal(description, zones string) Local {
	_, rest, _ := strings.Cut(description, ", plus ")
	text, _, _ := strings.Cut(rest, ",")
	offset, _ := time.ParseDuration(text) // 0 without a spread
	return Local{zone: storedZone(zones[strings.LastIndex(zones, ";")+1:]), offset: offset}
}

// storedZone returns the zone that ticktime.EncodeZones has encoded, or nil for UTC.
func storedZone(text string) *time.Location {
	zone, _ := storedZones.get(text, func(text string) (*time.Location, error) {
		return append(ticktime.DecodeZones(text), nil)[0], nil
	})
	return zone
}
