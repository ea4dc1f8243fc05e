package spec

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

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

// normalizeCrontab validates a definition made by gocron.CronJob, and returns any other definition
// unchanged. A crontab that gocron accepts is not rewritten, because its text is part of the
// description stored on the nodes. A crontab that uses another dialect's spelling is translated.
func normalizeCrontab(
	when gocron.JobDefinition, now time.Time,
) (_ gocron.JobDefinition, warnings []string, err error) {
	text, seconds, ok := gocronx.CrontabOf(when)
	if !ok {
		return when, nil, nil
	}
	written := parseCrontab(text)
	if err := written.check(); err != nil {
		return nil, nil, err
	}
	tab := written
	// gocron needs the zone at the very start, followed by a space.
	if tab.zone != "" && !strings.HasPrefix(text, tab.zone+" ") {
		when = gocron.CronJob(tab.String(), seconds)
	}
	if parseError(tab.fields, seconds, now) != nil {
		tab.fields = translate(tab.fields)
		if err := parseError(tab.fields, seconds, now); err != nil {
			return nil, nil, &crontabError{crontab: written.fields,
				advice: explain(tab.fields, seconds, now), cause: err}
		}
		when = gocron.CronJob(tab.String(), seconds)
	}
	if err := validate(tab.fields, seconds, now); errors.Is(err, gocron.ErrCronJobInvalid) {
		return nil, nil, &crontabError{crontab: written.fields, advice: noSuchDay, cause: err}
	}
	return when, append(written.typos(text, seconds), written.warnings()...), nil
}

// validate returns gocron's error for the fields of a crontab.
func validate(fields string, seconds bool, now time.Time) error {
	return gocron.NewDefaultCron(seconds).IsValid("TZ=UTC "+fields, time.UTC, now)
}

// parseError returns gocron's error if it cannot parse the fields of a crontab.
func parseError(fields string, seconds bool, now time.Time) error {
	err := validate(fields, seconds, now)
	if !errors.Is(err, gocron.ErrCronJobParse) {
		return nil
	}
	return err
}

// A crontabError reports a crontab that gocron rejects, and advises what to write instead.
type crontabError struct {
	crontab, advice string
	cause           error
}

func (e *crontabError) Error() string {
	return fmt.Sprintf("%v: crontab %s: %s", redlock.ErrInvalid, safetext.Quoted(e.crontab), e.advice)
}

func (e *crontabError) Unwrap() []error { return []error{redlock.ErrInvalid, e.cause} }

// check rejects input that gocron's parser cannot handle. The parser panics if there are no fields.
// If a field has no value, it searches for a matching time for ten seconds or more.
func (tab crontab) check() error {
	if tab.zone != "" && tab.fields == "" {
		return gocronx.Invalid("a crontab with nothing after its time zone, %s", safetext.Quoted(tab.zone))
	}
	for field := range strings.FieldsSeq(tab.fields) {
		if strings.Trim(field, ",") == "" {
			return gocronx.Invalid("a crontab with a field that has no value: %s; write a list without"+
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

// warnings returns a message for each part of the crontab that is valid but probably a mistake.
func (tab crontab) warnings() (all []string) {
	if name, _ := tab.zoneName(); name == "Local" {
		if _, isInterval := tab.every(); !isInterval {
			all = append(all, tab.zone+" means the scheduler's location (see WithLocation), not the"+
				" machine's time zone")
		}
	}
	fields, hasSeconds := splitFields(tab.fields)
	if fields == nil {
		return all
	}
	if warning := dialectWarning(fields, hasSeconds); warning != "" {
		all = append(all, fmt.Sprintf("crontab %s %s", safetext.Quoted(tab.fields), warning))
	}
	for i, text := range fields {
		count := cronFields[i].last - cronFields[i].first + 1
		for part := range strings.SplitSeq(text, ",") {
			if step := stepOf(part); step > count {
				all = append(all, fmt.Sprintf("%.40s in a crontab is not an interval of %d: there are %d %s,"+
					" so only the first matches; use @every or gocron.DurationJob",
					part, step, count, cronFields[i].plural))
				break
			}
		}
	}
	return all
}

// stepOf returns n for a part of a field that ends in "/n", and otherwise 1.
func stepOf(part string) int {
	_, text, _ := strings.Cut(part, "/")
	step, _ := strconv.Atoi(text)
	return max(step, 1)
}
