package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// maxCrontab is the length of a crontab, in bytes, at most. A megabyte takes seconds to parse, and
// the ticks of other rows would wait. One that lists every value has less than 1,000 bytes.
const maxCrontab = 4096

// CheckLength returns an Error for a crontab that is too long. Call it before any parser.
func CheckLength(when gocron.JobDefinition) error {
	if text, _ := crontabOf(when); len(text) > maxCrontab {
		return Errorf("write only the fields, with ranges for long lists: the crontab has %d bytes;"+
			" the limit is %d", len(text), maxCrontab)
	}
	return nil
}

// A crontab is a cron expression, split into its time zone and its fields.
type crontab struct {
	zone   string // such as "TZ=Europe/Berlin"; empty: the scheduler's location
	fields string
}

func parseCrontab(text string) crontab {
	trimmed := strings.TrimSpace(text)
	if !strings.HasPrefix(trimmed, "TZ=") && !strings.HasPrefix(trimmed, "CRON_TZ=") {
		return crontab{fields: text}
	}
	zone := strings.Fields(trimmed)[0]
	return crontab{zone: zone, fields: strings.TrimSpace(trimmed[len(zone):])}
}

// zoneName returns the time zone that the crontab names, if it names one.
func (tab crontab) zoneName() (string, bool) {
	_, name, ok := strings.Cut(tab.zone, "=")
	return name, ok
}

// normalizeCrontab validates the arguments of gocron.CronJob. A crontab that gocron accepts is not
// rewritten, because its text is part of the description stored on the nodes. A crontab that uses
// another dialect's spelling is translated.
func normalizeCrontab(text string, seconds bool) (normal string, warnings []string, err error) {
	written := parseCrontab(text)
	if err := written.check(); err != nil {
		return "", nil, err
	}
	tab, normal := written, text
	// gocron needs the zone at the very start, followed by a space.
	if tab.zone != "" && !strings.HasPrefix(text, tab.zone+" ") {
		normal = tab.String()
	}
	p, err := parsePattern(tab.fields, seconds)
	if err != nil {
		tab.fields = translate(tab.fields)
		if p, err = parsePattern(tab.fields, seconds); err != nil {
			advice, hint := explain(tab.fields, seconds)
			return "", nil, written.reject(advice, hint, err)
		}
		normal = tab.String()
	}
	if p != nil && p.next(time.Unix(0, 0)).IsZero() {
		return "", nil, written.reject(noSuchDay, "", gocron.ErrCronJobInvalid)
	}
	return normal, slices.Concat(written.typos(text, seconds), written.localZoneWarnings(),
		written.warnings(p, adviceWithRules)), nil
}

// parses reports whether the fields of a crontab have a valid syntax.
func parses(fields string, seconds bool) bool {
	_, err := parsePattern(fields, seconds)
	return err == nil
}

// reject returns an Error that quotes the crontab.
func (tab crontab) reject(advice, hint string, cause error) error {
	return &Error{Reason: "crontab " + safetext.Quoted(tab.fields) + ": " + advice, Hint: hint,
		cause: cause}
}

// check rejects a crontab with an empty part, which the parser accepts or explains badly.
func (tab crontab) check() error {
	if tab.zone != "" && tab.fields == "" {
		return Errorf("a crontab with nothing after its time zone, %s", safetext.Quoted(tab.zone))
	}
	for field := range strings.FieldsSeq(tab.fields) {
		if strings.Trim(field, ",") == "" {
			return Errorf("a crontab with a field that has no value: %s; write a list without"+
				" spaces, as in 9,17", safetext.Quoted(tab.fields))
		}
	}
	return nil
}

// String returns the whole crontab.
func (tab crontab) String() string { return strings.TrimSpace(tab.zone + " " + tab.fields) }

// every returns the interval of a crontab such as "@every 5m".
func (tab crontab) every() (time.Duration, bool) {
	text, ok := strings.CutPrefix(strings.TrimSpace(tab.fields), "@every ")
	if !ok {
		return 0, false
	}
	every, err := time.ParseDuration(text)
	return every, err == nil
}

// EveryInterval returns the interval that gocron derives from a crontab such as "@every 5m". gocron
// truncates it to whole seconds, with a minimum of one second.
func EveryInterval(text string) (time.Duration, bool) {
	every, ok := parseCrontab(text).every()
	return max(every.Truncate(time.Second), time.Second), ok
}

// A cronField is the name and the range of one field of a crontab.
type cronField struct {
	name, plural string
	first, last  int
	names        []string // the names of the values, starting at first
}

// The positions of the fields in a crontab with seconds.
const (
	secondField = iota
	minuteField
	hourField
	dayField
	monthField
	weekdayField
)

var cronFields = []cronField{
	{"second", "seconds", 0, 59, nil},
	{"minute", "minutes", 0, 59, nil},
	{"hour", "hours", 0, 23, nil},
	{"day of the month", "days", 1, 31, nil},
	{"month", "months", 1, 12, strings.Fields("january february march april may june july august" +
		" september october november december")},
	{"day of the week", "days of the week", 0, 6,
		strings.Fields("sunday monday tuesday wednesday thursday friday saturday")},
}

// splitFields returns the six fields of a crontab, or nil if it has neither five nor six.
func splitFields(text string) (fields []string, hasSeconds bool) {
	switch fields = strings.Fields(text); len(fields) {
	case len(cronFields):
		return fields, true
	case len(cronFields) - 1:
		return append([]string{"0"}, fields...), false
	}
	return nil, false
}

// localZoneWarnings warns of TZ=Local, which a Scheduler reads differently from gocron.
func (tab crontab) localZoneWarnings() []string {
	name, _ := tab.zoneName()
	if _, isInterval := tab.every(); name != "Local" || isInterval {
		return nil
	}
	return []string{tab.zone + " means the scheduler's location, not the machine's time zone"}
}

// warnings returns a message for each field of the crontab that is valid but probably a mistake.
func (tab crontab) warnings(p *pattern, write dayAdvice) (all []string) {
	fields, hasSeconds := splitFields(tab.fields)
	if fields == nil {
		return nil
	}
	if reason := tab.misreading(p); reason != "" {
		return []string{reason}
	}
	fields[weekdayField] = cronFields[weekdayField].abbreviate(fields[weekdayField])
	days := cmp.Or(quartzWarning(fields, p), dialectWarning(fields, hasSeconds, p, write),
		eitherDayPitfall(p, write), stepPitfall(fields, p, write))
	for _, warning := range []string{
		listPitfall(fields, p), days, shortMonthPitfall(fields, p, write),
		starPitfall(fields, p), unevenStepPitfall(fields, p),
	} {
		if warning != "" {
			all = append(all, fmt.Sprintf("crontab %s %s", safetext.Quoted(tab.fields), warning))
		}
	}
	return all
}

// stepOf returns n for a part of a field that ends in "/n", and otherwise 1.
func stepOf(part string) int {
	_, text, ok := strings.Cut(part, "/")
	if !ok {
		return 1
	}
	step, _ := strconv.Atoi(text)
	return max(step, 1)
}
