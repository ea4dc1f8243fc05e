package schedule

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// warnIfNoUnit logs a warning if the duration of an option lacks its unit.
func warnIfNoUnit(log *slog.Logger, option string, d time.Duration, attrs ...any) {
	if clock.LacksUnit(d) {
		log.With(attrs...).Warn("schedule: "+clock.UnitWarning, "option", option, "value", d.String(),
			"advice", clock.UnitAdvice)
	}
}

// A unitLog warns of job options whose duration lacks its unit. It names only the first job for
// each option, because one line of code can create any number of jobs.
type unitLog struct {
	log            *slog.Logger
	timeout, retry atomic.Bool // the option has had its warning
}

func (u *unitLog) warn(j *job) {
	u.warnOnce(j, "WithTimeout", j.retry.timeout, &u.timeout)
	u.warnOnce(j, "WithRetry", j.retry.firstWait(), &u.retry)
}

func (u *unitLog) warnOnce(j *job, option string, d time.Duration, warned *atomic.Bool) {
	if clock.LacksUnit(d) && !warned.Swap(true) {
		warnIfNoUnit(u.log, option, d, "job", safetext.Text(j.name))
	}
}
