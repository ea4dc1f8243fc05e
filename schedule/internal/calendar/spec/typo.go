package spec

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// Crontabs are typed, read from environment files, and filled in by templates. This file finds the
// mistakes that come with that. If gocron accepts such a crontab, it is never repaired, because
// replicas of earlier versions would run it at other times.

const noSuchDay = "no such day exists in these months, so the job would never run. For the last" +
	" day of each month, write L as the day"

var (
	joinFields    = replacer(`\s*([,/#-])\s*`, "$1")
	withoutQuotes = replacer("[\"'`]", "")
	placeholder   = regexp.MustCompile(`[$%{}<>]`)
	// emptyItem matches a list with nothing before or after a comma.
	emptyItem = regexp.MustCompile(`(^|[\s,]),|,($|\s)`)
	// looseZone matches a time zone after any usual key, or alone. One of the groups is its name.
	looseZone = regexp.MustCompile(`(?i)\b(?:cron[_-]?)?(?:tz|timezone) ?[=:] ?(\S+)|\b(UTC|GMT|` +
		`(?:Africa|America|Asia|Atlantic|Australia|Europe|Indian|Pacific|Etc|US)/\S+)(?: |$)`)
)

// repairs lists mistakes that can be removed from the text of a crontab.
var repairs = []struct {
	cause  string
	repair func(string) string
}{
	{"it has typographic or invisible characters", toASCII},
	{"a crontab has no quotes", withoutQuotes},
	{"a crontab cannot have a comment", replacer(`\s+#($|\D.*)`, "")},
	{"a crontab has no command", replacer(`\s+[.~]?/[A-Za-z].*`, "")},
	{"a time zone comes first, as CRON_TZ= and its name", moveZone},
	{"a space ends a field", joinFields},
}

// replacer returns a function that replaces all matches of a regular expression.
func replacer(mistake, replacement string) func(string) string {
	re := regexp.MustCompile(mistake)
	return func(text string) string { return re.ReplaceAllString(text, replacement) }
}

// moveZone rewrites a time zone that has another key than gocron's, or is in another place.
func moveZone(text string) string {
	m := looseZone.FindStringSubmatch(text)
	if m == nil || parseCrontab(text).zone != "" {
		return text
	}
	return "CRON_TZ=" + m[1] + m[2] + " " + strings.Replace(text, m[0], "", 1)
}

// toASCII undoes what word processors, web pages and East Asian keyboards do to a crontab.
func toASCII(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r <= unicode.MaxASCII:
			return r
		case r >= '！' && r <= '～': // the full-width forms
			return r - '！' + '!'
		case unicode.In(r, unicode.Cf, unicode.Variation_Selector):
			return -1
		case unicode.Is(unicode.Dash, r):
			return '-'
		case unicode.Is(unicode.Quotation_Mark, r), strings.ContainsRune("´′″", r):
			return '"'
		case strings.ContainsRune("∗⁎✱﹡", r):
			return '*'
		case strings.ContainsRune("⁄∕", r):
			return '/'
		case strings.ContainsRune("、،﹐", r):
			return ','
		}
		return r
	}, text)
}

// explainTypo returns advice for a crontab that gocron cannot parse because of a typo, or "".
func explainTypo(text string, withSeconds bool) string {
	var causes []string
	for _, r := range repairs {
		repaired := strings.Join(strings.Fields(r.repair(text)), " ")
		if repaired == text {
			continue
		}
		text = repaired
		causes = append(causes, r.cause)
		tab := parseCrontab(text) // a zone can be inside the quotes
		if tab.check() == nil && parses(translate(tab.fields), withSeconds) {
			return strings.Join(causes, ", and ") + ": write " + safetext.Quoted(text)
		}
	}
	switch {
	case placeholder.MatchString(text):
		return "it has a variable or a template that was not filled in"
	case len(causes) > 0: // the crontab has a further mistake, or a template left a value out
		return strings.Join(causes, ", and ") + ": write only the fields, each with all its values"
	}
	return ""
}

// typos returns a warning for each likely typo in a crontab that gocron accepts. text is the
// crontab as written.
func (tab crontab) typos(text string, withSeconds bool) (all []string) {
	if warning := tab.emptyZone(); warning != "" {
		all = append(all, warning)
	}
	fields, hasSeconds := splitFields(tab.fields)
	if fields == nil {
		return all
	}
	warn := func(cause string) {
		all = append(all, "crontab "+safetext.Quoted(tab.fields)+" "+cause+readAs(fields, hasSeconds))
	}
	if tab.zone != "" {
		_, text, _ = strings.Cut(text, tab.zone)
		text = text[1:] // the space or tab after the zone
	}
	switch {
	case isSplit(tab.fields), openRange.MatchString(tab.fields): // see misreading
	case emptyItem.MatchString(tab.fields):
		warn("has a list with an empty item; add the value, or remove the comma")
	case withSeconds && !hasSeconds && hasOneGap(text):
		warn("has five fields and an extra space; add the sixth field, or remove the space")
	}
	return all
}

// hasOneGap reports whether text has one extra space, as a template with an empty field leaves it.
// Several extra spaces more likely align columns.
func hasOneGap(text string) bool {
	return strings.Count(text, " ") == len(strings.Fields(text))
}

// readAs returns a sentence that names the six fields, without the second unless it was written.
func readAs(fields []string, hasSeconds bool) string {
	var all []string
	for i, field := range fields {
		if i != secondField || hasSeconds {
			all = append(all, fmt.Sprintf("%s %.20s", cronFields[i].name, strings.Trim(field, ",")))
		}
	}
	return ". It is read as " + strings.Join(all, ", ")
}
