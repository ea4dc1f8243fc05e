package schedule

import (
	"log/slog"
	"time"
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
