package spec

import (
	"cmp"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// GocronWarnings returns the Warnings of a job that a user's gocron has accepted, and reads with
// its own parser. when is the job's definition. Their advice names only what gocron accepts.
func (s Spec) GocronWarnings(when gocron.JobDefinition, now time.Time) []string {
	if monthly, ok := s.Schedule.(gocron.MonthlyJobSchedule); ok {
		return monthlyWarnings(monthly)
	}
	if !gocronx.IsCronJob(when) {
		return nil
	}
	text, seconds, err := gocronx.CrontabOf(when)
	tab := parseCrontab(text)
	if err != nil || tab.check() != nil {
		return nil
	}
	p, err := parsePattern(tab.fields, seconds)
	if err != nil {
		return nil
	}
	parsed := Spec{Location: cmp.Or(s.CronZone, s.Location), Bounds: s.Bounds}
	_ = parsed.setCrontab(tab, now) // only its warnings matter
	return slices.Concat(tab.typos(text, seconds), tab.warnings(p, adviceWithoutRules),
		parsed.Warnings)
}
