package spec

import (
	"errors"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// ExplainRefusal returns an Error with the remedy for a crontab that a user's gocron has refused
// with its own parser. The Error matches refusal, which is gocron's error.
func ExplainRefusal(when gocron.JobDefinition, refusal error, now time.Time) error {
	s, err := New(when, time.UTC, now, Bounds{})
	if mistake, ok := errors.AsType[*Error](err); ok {
		return &Error{Reason: mistake.Reason, Hint: mistake.Hint, cause: refusal}
	}
	text, seconds := crontabOf(when)
	written := parseCrontab(text)
	normal, ok := s.Schedule.(gocron.CronJobSchedule)
	_, inUTC := gocronx.Probe(when, time.UTC, now) // nil if only the scheduler's zone is at fault
	if err != nil || !ok || inUTC == nil {
		return written.reject(gocronx.Printable(refusal).Error(), "", refusal)
	}
	// A Scheduler reads the crontab, so it has the spelling of another dialect, or a rule for days.
	if _, err := gocronx.Probe(gocron.CronJob(normal.Crontab, seconds), time.UTC, now); err == nil {
		return written.reject("gocron does not read this spelling: write "+
			safetext.Quoted(normal.Crontab), "", refusal)
	}
	return written.reject("gocron does not read days such as L or TUE#2: use gocron.MonthlyJob,"+
		" check the day in the task, or use schedule.New", "", refusal)
}
