package spec

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// Crontabs are often copied from Unix cron, AWS, Quartz, Spring or Jenkins. This file translates
// their spellings, warns where they mean something else, and explains what gocron cannot read.

// translate rewrites unambiguous spellings that gocron does not support: macros in upper case, full
// names, 7 for Sunday, and ranges that end on Sunday. Everything else is left unchanged.
func translate(text string) string {
	fields := strings.Fields(text)
	switch n := len(fields); {
	case n > 0 && strings.HasPrefix(fields[0], "@"):
		fields[0] = strings.ToLower(fields[0])
	case n == len(cronFields), n == len(cronFields)-1:
		fields[n-2] = mapParts(fields[n-2], cronFields[monthField].abbreviate)
		fields[n-1] = mapParts(mapParts(fields[n-1], cronFields[weekdayField].abbreviate), sundayAsZero)
	}
	return strings.Join(fields, " ")
}

// mapParts applies f to each of the comma-separated parts of a field.
func mapParts(field string, f func(string) string) string {
	parts := strings.Split(field, ",")
	for i, part := range parts {
		parts[i] = f(part)
	}
	return strings.Join(parts, ",")
}

var cronName = regexp.MustCompile(`[A-Za-z]+`)

// abbreviate replaces full names by their first three letters.
func (f cronField) abbreviate(part string) string {
	return cronName.ReplaceAllStringFunc(part, func(name string) string {
		if slices.Contains(f.names, strings.ToLower(name)) {
			return strings.ToUpper(name[:3])
		}
		return name
	})
}

// value returns the number that a number or a three-letter name stands for.
func (f cronField) value(text string) (int, bool) {
	for i, name := range f.names {
		if strings.EqualFold(text, name[:3]) {
			return f.first + i, true
		}
	}
	n, err := strconv.Atoi(text)
	return n, err == nil
}

// bounds returns both ends of a range such as "2-5" or "MON-FRI/2". For a single value, low equals
// high.
func (f cronField) bounds(part string) (low, high int, ok bool) {
	span, _, _ := strings.Cut(part, "/")
	from, to, isRange := strings.Cut(span, "-")
	if !isRange {
		to = from
	}
	low, lowOK := f.value(from)
	high, highOK := f.value(to)
	return low, high, lowOK && highOK
}

// sundayAsZero rewrites days of the week that have Sunday as the seventh day: "6-7" becomes "6,0".
func sundayAsZero(part string) string {
	const sunday = 7
	low, high, ok := cronFields[weekdayField].bounds(part)
	step := stepOf(part)
	if _, text, has := strings.Cut(part, "/"); has && text != strconv.Itoa(step) {
		return part // gocron rejects the step
	}
	switch {
	case !ok, low > sunday, high > sunday:
		return part
	case low > 0 && high == 0: // ends on Sunday, as in FRI-SUN
		high = sunday
	case low == sunday && high < sunday: // starts on Sunday, as in 7-2
		low = 0
	case high < sunday: // does not use 7
		return part
	}
	var days []string
	for day := low; day <= high; day += min(step, sunday+1) {
		days = append(days, strconv.Itoa(day%sunday))
	}
	return strings.Join(days, ",")
}

// dialectWarning explains how the six fields are interpreted if another dialect would interpret
// them differently. Otherwise it returns "".
func dialectWarning(fields []string, hasSeconds bool, p *pattern, write dayAdvice) string {
	day, weekday := fields[dayField], fields[weekdayField]
	hasStarredDays := strings.HasPrefix(day, "*") || strings.HasPrefix(weekday, "*")
	hasWeekdayStep := strings.HasPrefix(weekday, "*") && stepOf(weekday) > 1
	switch {
	case p.eitherDay && (hasSeconds || hasStarredDays):
		other := "Unix cron"
		if hasSeconds {
			other = "Spring"
		}
		return runsOnEitherDay + ". " + other + " needs both to match: " + write.eitherDay
	case hasSeconds && day != "?" && hasWeekdayStep:
		return "counts the step from Sunday, so it runs on " + p.weekdayNames() +
			". Spring counts from Monday: write the days as names, such as MON,WED,FRI"
	}
	return ""
}

// quartzWarning finds "? * 2-6", which Quartz and AWS read as Monday to Friday.
func quartzWarning(fields []string, p *pattern) string {
	if fields[dayField] != "?" || !hasQuartzNumbers(fields[weekdayField]) {
		return ""
	}
	return "is read with Sunday as 0, so it runs on " + p.weekdayNames() +
		". Quartz and AWS count Sunday as 1: write the days as names, such as MON-FRI"
}

const awsAdvice = "if the crontab is from AWS, remove the year and write the days of the week" +
	" as names"

// looksLikeAWS reports whether six fields have "?" where AWS has its two fields for days.
func looksLikeAWS(fields []string) bool {
	return fields[hourField] == "?" || fields[monthField] == "?"
}

// hasQuartzNumbers reports whether Quartz, whose days are 1 to 7, would run on other days.
func hasQuartzNumbers(weekday string) (has bool) {
	if weekday == "1-7" || weekday == "1-7/1" {
		return false
	}
	for part := range strings.SplitSeq(weekday, ",") {
		span, _, _ := strings.Cut(part, "/")
		span, _, _ = strings.Cut(strings.TrimRight(span, "Ll"), "#")
		for text := range strings.SplitSeq(span, "-") {
			n, err := strconv.Atoi(text)
			if err == nil && n == 0 {
				return false
			}
			has = has || err == nil
		}
	}
	return has
}

// explain returns advice for a crontab that is invalid even after translation. hint says what a
// developer can do instead.
func explain(text string, withSeconds bool) (advice, hint string) {
	if advice := explainTypo(text, withSeconds); advice != "" {
		return advice, ""
	}
	fields, hasSeconds := splitFields(text)
	switch {
	case text == "@reboot":
		return "@reboot is not a time: write @daily, or " + fiveFields, gocronx.StartupAdvice
	case strings.HasPrefix(text, "@"), strings.HasPrefix(text, "cron("):
	case len(strings.Fields(text)) == len(cronFields)+1 && withSeconds:
		return "has 7 fields, but there is no year field: remove it",
			"use WithStartAt and WithStopAt to limit the years"
	case hasSeconds && !withSeconds && !looksLikeAWS(fields):
		return "has 6 fields: leave out the second or the year, and write " + fiveFields,
			"if the first is seconds, pass true to gocron.CronJob"
	}
	return explainSyntax(text, withSeconds), ""
}

const fiveFields = "five fields: minute, hour, day of the month, month, day of the week"

// explainSyntax returns advice for an invalid macro, number of fields or field.
func explainSyntax(text string, withSeconds bool) string {
	fields, hasSeconds := splitFields(text)
	switch count := len(strings.Fields(text)); {
	case strings.HasPrefix(text, "@every"), strings.HasPrefix(text, "rate("):
		return "write an interval as @every and a number with the unit s, m or h: @every 24h"
	case strings.HasPrefix(text, "@"):
		return "write @yearly, @monthly, @weekly, @daily, @hourly, @every 5m, or " + fiveFields
	case parses(translate("@"+text), withSeconds):
		return "the @ is missing: write " + safetext.Quoted(translate("@"+text))
	case strings.HasPrefix(text, "cron("):
		return "cron(...) is AWS syntax: write only the fields, without the year, and the days" +
			" of the week as names"
	case hasSeconds && looksLikeAWS(fields):
		return "there is no year field, unlike in AWS: " + awsAdvice
	case fields == nil && !withSeconds:
		return fmt.Sprintf("has %d fields: write %s", count, fiveFields)
	case fields == nil:
		return fmt.Sprintf("has %d fields: write %s; or six, with seconds first", count, fiveFields)
	}
	for i, field := range fields {
		if !parsesAsField(i, field) {
			return fmt.Sprintf("%s %s: %s", cronFields[i].name, safetext.Quoted(field),
				explainField(i, field))
		}
	}
	return "write " + fiveFields
}

// parsesAsField reports whether text is valid as field i.
func parsesAsField(i int, text string) bool {
	fields := slices.Repeat([]string{"*"}, len(cronFields))
	fields[i] = text
	return parses(strings.Join(fields, " "), optionalSeconds)
}

// unsupported lists the syntax of other dialects, and wrong uses of L, W and #, in upper case.
var unsupported = []struct {
	field  int // -1: any
	syntax *regexp.Regexp
	advice string
}{
	{-1, regexp.MustCompile(`^H($|[/(])|^R$|~`), "hashed and random values (H, R, ~) are not" +
		" supported: write a fixed number, a different one for each job, or */15 for H/15"},
	{dayField, regexp.MustCompile(`^[^A-Z]*[LW]+[^A-Z]*W?$`), "write L for the last day, L-1 to" +
		" L-30 for the days before it, and 1W to 31W or LW for the nearest day from Monday to Friday," +
		" without a range or a step"},
	{dayField, regexp.MustCompile(`#|^[A-Z]{3}L$`), "a day such as TUE#2 or FRIL belongs in the last" +
		" field, the day of the week"},
	{weekdayField, regexp.MustCompile(`#`), "write one day and #1 to #5, such as TUE#2 for the" +
		" second Tuesday of the month, or a list of these"},
	{weekdayField, regexp.MustCompile(`L`), "write one day before L, such as FRIL for the last" +
		" Friday of the month; for the end of each week, write SAT or SUN"},
}

// unwrap rewrites a range that wraps around, such as 22-2, as two ranges. With a step it lists the
// values, because the second range need not start at the field's first value.
func (f cronField) unwrap(part string) string {
	low, high, ok := f.bounds(part)
	if !ok || high < f.first || high >= low || low > f.last {
		return part
	}
	count, step := f.last-f.first+1, stepOf(part)
	if step == 1 {
		return fmt.Sprintf("%d-%d,%d-%d", low, f.last, f.first, high)
	}
	var values []string
	for n := low; n <= high+count; n += min(step, count) {
		values = append(values, strconv.Itoa(f.first+(n-f.first)%count))
	}
	return strings.Join(values, ",")
}

// explainField returns advice for field i, which gocron cannot parse.
func explainField(i int, text string) string {
	f := cronFields[i]
	for part := range strings.SplitSeq(strings.ToUpper(text), ",") {
		for _, u := range unsupported {
			appliesToField := u.field < 0 || u.field == i
			if appliesToField && u.syntax.MatchString(part) && !parsesAsField(i, part) {
				return u.advice
			}
		}
		if f.unwrap(part) != part {
			return "a range cannot wrap around: write " + safetext.Quoted(mapParts(text, f.unwrap))
		}
	}
	values := fmt.Sprintf("%d to %d", f.first, f.last)
	if f.names != nil {
		values += " or a name such as " + strings.ToUpper(f.names[1][:3])
	}
	return "write *, or " + values + ", or a list (1,3), a range (1-3) or a step (*/2) of these"
}
