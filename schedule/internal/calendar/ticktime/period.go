package ticktime

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// longUnit matches the weeks or days at the start of a duration.
var longUnit = regexp.MustCompile(`^(\d+(?:\.\d+)?)([wd])`)

// shortUnits converts the units that the status page shows.
var shortUnits = strings.NewReplacer("mins", "m", "min", "m", "days", "d", "day", "d")

// ParseDuration is like time.ParseDuration, but ignores case and spaces. It also accepts days of 24
// hours and weeks, as in 1w or 1d12h, and what the status page shows, as in "1 h 5 min".
func ParseDuration(text string) (time.Duration, error) {
	text = strings.Join(strings.Fields(text), "")
	if strings.HasSuffix(text, "M") && !strings.ContainsAny(text, "hH") {
		return 0, errors.New("the unit M can mean months or minutes")
	}
	inHours := ""
	text = shortUnits.Replace(strings.ToLower(text))
	for longUnit.MatchString(text) {
		m := longUnit.FindStringSubmatch(text)
		n, _ := strconv.ParseFloat(m[1], 64)
		hours := n * map[string]float64{"d": 24, "w": 7 * 24}[m[2]]
		inHours = inHours + strconv.FormatFloat(hours, 'f', -1, 64) + "h"
		text = text[len(m[0]):]
	}
	return time.ParseDuration(inHours + text)
}

// ParseBound returns the first and the last moment of the day, minute or second that text names, in
// UTC unless it has a zone. A duration, with or without "ago", means that long before now.
func ParseBound(text string, now time.Time) (first, last time.Time, err error) {
	if strings.EqualFold(text, "now") {
		return now, now, nil
	}
	if ago, err := ParseDuration(strings.TrimSuffix(text, " ago")); err == nil && ago >= 0 {
		return now.Add(-ago), now.Add(-ago), nil
	}
	query, err := Parse(text)
	if err != nil && strings.TrimSpace(text) != "" {
		query, err = Parse(text + " 00:00")
		query.Precision = 24 * time.Hour
	}
	if err == nil {
		if times, err := query.Times(nil, now); err == nil {
			return times[0], times[0].Add(query.Precision - 1), nil
		}
	}
	return first, last, errors.New(
		"use a form such as 2h, 1d, 03:00, 2026-01-02 or 2026-01-02T03:00:00+01:00")
}
