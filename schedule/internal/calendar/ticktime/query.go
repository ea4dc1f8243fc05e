package ticktime

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// A Query is a time as an operator has typed or pasted it.
type Query struct {
	// Precision is the length of the period that the text names: a minute, a second or a
	// millisecond.
	Precision time.Duration

	clock time.Duration // since midnight
	date  time.Time     // zero if there is none; in the year 0 if it has no year
	days  int           // from today, if there is no date
	zone  string        // a name, an abbreviation or an offset; "" if there is none
}

var (
	// label matches what a copied time often begins with: a word of the page, the key of a log
	// attribute, or a JSON key. The group is the year after a JSON key.
	label = regexp.MustCompile(`^(?:(?i:at|due|since|from) |[a-z_]+="?|[a-z_]+"?: ?"?(\d{4}))`)

	// timeForm splits a time into its date, its time of day and its zone.
	timeForm = regexp.MustCompile(`^(.*?)[T, ]*(\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(?:in )?(.*)$`)

	relativeDays  = map[string]int{"yesterday": -1, "": 0, "today": 0, "tomorrow": 1}
	dateLayouts   = []string{time.DateOnly, "2006/01/02", "Mon 2 Jan 2006", "Mon 2 Jan"}
	offsetLayouts = []string{"Z07:00", "-0700", "-07"}

	errForm = errors.New(`it needs a form such as 15:04 (today), "yesterday 15:04",` +
		` "2006-01-02 15:04:05 UTC" or 2006-01-02T15:04:05Z`)
)

// Parse reads a time of day with an optional date before it, and an optional zone after it. It
// accepts what this package, time.Time.String and the handlers of log/slog write. It ignores
// quotes, a label such as the key of a log attribute, and the punctuation of a sentence.
func Parse(text string) (q Query, err error) {
	text, _, _ = strings.Cut(strings.Join(strings.Fields(text), " "), " (") // see WithZone
	text = label.ReplaceAllString(strings.Trim(text, `"'().,:;`), "$1")
	parts := timeForm.FindStringSubmatch(text)
	if parts == nil {
		return q, errForm
	}
	date := parts[1]
	clock := parts[2]
	layout := time.TimeOnly
	switch {
	case strings.ContainsAny(clock, ".,"):
		q.Precision = time.Millisecond
	case strings.Count(clock, ":") == 2:
		q.Precision = time.Second
	default:
		q.Precision = time.Minute
		layout = "15:04"
	}
	at, err := time.Parse(layout, clock)
	if err != nil {
		return q, errForm
	}
	q.clock = at.Sub(midnight(at)).Truncate(time.Millisecond)
	q.zone = parts[3]
	if days, ok := relativeDays[strings.ToLower(date)]; ok {
		q.days = days
		return q, nil
	}
	for _, layout := range dateLayouts {
		if q.date, err = time.Parse(layout, date); err == nil && !q.date.IsZero() {
			return q, nil
		}
	}
	return q, errForm
}

// HasZone reports whether the text names its time zone.
func (q Query) HasZone() bool { return q.zone != "" }

// Times returns the moments that the query can mean for a job with the given zones, each in the
// zone in which it was read. UTC comes first. A time of day that the clocks repeat has two
// meanings. The result is empty only with an error.
func (q Query) Times(zones []*time.Location, now time.Time) (all []time.Time, err error) {
	for _, zone := range append([]*time.Location{time.UTC}, zones...) {
		for _, at := range q.timesIn(zone, now) {
			name, _ := at.Zone()
			named := strings.EqualFold(q.zone, name) || strings.EqualFold(q.zone, zone.String())
			if (named || !q.HasZone()) && !slices.ContainsFunc(all, at.Equal) {
				all = append(all, at)
			}
		}
	}
	if len(all) > 0 {
		return all, nil
	}
	first, _, _ := strings.Cut(q.zone, " ") // time.Time.String has more after the offset
	for _, layout := range offsetLayouts {
		if at, err := time.Parse(layout, first); err == nil {
			_, offset := at.Zone()
			return []time.Time{q.timesIn(time.FixedZone("", offset), now)[0].UTC()}, nil
		}
	}
	zone := loadZone(q.zone)
	if zone == nil {
		return nil, fmt.Errorf("%s is not the job's time zone on that day; write UTC, an offset such"+
			" as +01:00, or a name such as Europe/Berlin", safetext.Quoted(q.zone))
	}
	if all = q.timesIn(zone, now); len(all) == 0 {
		return nil, fmt.Errorf("the clocks in %s skip that time", zone)
	}
	return all, nil
}

// timesIn returns the moments at which the clocks of a zone show the query's time.
func (q Query) timesIn(zone *time.Location, now time.Time) (all []time.Time) {
	today, date := midnight(now.In(zone)), q.date
	if date.IsZero() {
		date = today.AddDate(0, 0, q.days)
	} else if date.Year() == 0 {
		date = date.AddDate(today.Year(), 0, 0)
	}
	wall := date.Add(q.clock)
	for _, days := range []int{-1, 1} { // before and after a change of the clocks
		_, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		at := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := at.Zone(); actual == offset && !slices.ContainsFunc(all, at.Equal) {
			all = append(all, at)
		}
	}
	return all
}

// midnight returns the date of t in its zone, as a time in UTC.
func midnight(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC)
}
