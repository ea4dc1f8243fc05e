package ticktime

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// seasons has a date in each half of a year, so one of them has daylight saving time.
var seasons = []time.Time{
	time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(2026, 7, 1, 0, 0, 0, 0, time.UTC),
}

// maxZoneName is the longest stored name or abbreviation of a zone, in bytes.
const maxZoneName = 48

// EncodeZones returns the line in which the nodes store a job's time zones. It leaves out UTC.
//
// A zone is its name, then its abbreviation and its offset in seconds for each of seasons:
// "Europe/Berlin,CET,3600,CEST,7200". Semicolons separate zones. The offsets are for zones that a
// reader cannot load by name, such as time.Local and those of time.FixedZone.
func EncodeZones(zones ...*time.Location) string {
	var all []string
	for _, zone := range zones {
		if zone == time.UTC {
			continue
		}
		if text := encodeZone(zone); !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return strings.Join(all, ";")
}

func encodeZone(zone *time.Location) string {
	text := storedName(zone.String())
	for _, date := range seasons {
		name, offset := date.In(zone).Zone()
		text += fmt.Sprintf(",%s,%d", storedName(name), offset)
	}
	return text
}

// storedName returns "" for a name that does not fit the stored form.
func storedName(name string) string {
	if len(name) > maxZoneName || strings.ContainsAny(name, ",;") || !safetext.IsPlain(name) {
		return ""
	}
	return name
}

// DecodeZones is the inverse of EncodeZones. A zone that cannot be loaded becomes one fixed zone
// for each of its offsets. Damaged parts are left out.
func DecodeZones(stored string) (zones []*time.Location) {
	for text := range strings.SplitSeq(stored, ";") {
		fields := strings.Split(text, ",")
		if zone := loadZone(fields[0]); zone != nil && encodeZone(zone) == text {
			zones = append(zones, zone)
			continue
		}
		for i := 2; i < len(fields); i += 2 {
			if offset, err := strconv.Atoi(fields[i]); err == nil {
				zones = append(zones, fixedZone(storedName(fields[i-1]), offset))
			}
		}
	}
	return zones
}

// loadZone returns the zone with a name, or nil. It never returns this machine's zone, which says
// nothing about that of a replica.
func loadZone(name string) *time.Location {
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" || name == "Local" {
		return nil
	}
	return zone
}

// fixedZone is like time.FixedZone, but names a zone without a name after its offset.
func fixedZone(name string, offset int) *time.Location {
	unnamed := seasons[0].In(time.FixedZone("", offset))
	return time.FixedZone(cmp.Or(name, unnamed.Format("-07:00")), offset)
}
