package ticktime

import "time"

// UTC formats a time as in "2026-12-24 03:00:00 UTC", with milliseconds if it has any.
func UTC(t time.Time) string { return t.UTC().Format(dateTime + " UTC") }

// WithZone is like UTC, but adds the time in its own zone if that is not UTC.
func WithZone(t time.Time) string {
	if t.Location() == time.UTC {
		return UTC(t)
	}
	return UTC(t) + " (" + t.Format(dateTime) + " " + t.Location().String() + ")"
}

const dateTime = "2006-01-02 15:04:05.999"

// Short returns the shortest form of a time in the zone of now: "03:00", "yesterday 03:00:15". It
// names any zone but UTC, as in "03:00 CET", because a job can also have a tick at 03:00 UTC.
func Short(t, now time.Time) string {
	t = t.In(now.Location())
	layout := "15:04:05.999"
	if t.Second() == 0 && t.Nanosecond() < int(time.Millisecond) {
		layout = "15:04"
	}
	name, offset := t.Zone()
	if name != "UTC" || offset != 0 {
		layout += " MST"
	}
	_, offsetNow := now.Zone()
	const day = 24 * 60 * 60
	switch days := (t.Unix()+int64(offset))/day - (now.Unix()+int64(offsetNow))/day; {
	case days == 0:
		return t.Format(layout)
	case days == 1:
		return "tomorrow " + t.Format(layout)
	case days == -1:
		return "yesterday " + t.Format(layout)
	case t.Year() == now.Year():
		return t.Format("Mon 2 Jan " + layout)
	}
	return t.Format("Mon 2 Jan 2006 " + layout)
}
