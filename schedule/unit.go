package schedule

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// lacksUnit reports whether a duration is so short that its unit was probably left out, as in
// WithTimeout(30). The options that accept such a value warn of it. All others reject it.
func lacksUnit(d time.Duration) bool { return d > 0 && d < time.Millisecond }

// warnIfNoUnit logs a warning if the duration of an option lacks its unit.
func warnIfNoUnit(log *slog.Logger, option string, d time.Duration, attrs ...any) {
	if lacksUnit(d) {
		log.With(attrs...).Warn("schedule: a duration is below 1 ms", "option", option,
			"value", d.String(),
			"advice", "a number without a unit means nanoseconds: write the unit, as in 30*time.Second")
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
	if lacksUnit(d) && !warned.Swap(true) {
		warnIfNoUnit(u.log, option, d, "job", safetext.Text(j.name))
	}
}
