package spec

import (
	"errors"
	"fmt"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

// An Error is a mistake that the author of a schedule can correct without changing the program. It
// matches redlock.ErrInvalid.
type Error struct {
	Reason string // for the author; names nothing of Go
	Hint   string // for the developer; follows Reason in the error's text
	cause  error  // gocron's error, if any
}

// Errorf returns an Error with the formatted reason.
func Errorf(format string, args ...any) *Error {
	return &Error{Reason: fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string {
	text := redlock.ErrInvalid.Error() + ": " + e.Reason
	if e.Hint != "" {
		text += "; " + e.Hint
	}
	return text
}

func (e *Error) Is(target error) bool { return target == redlock.ErrInvalid }
func (e *Error) Unwrap() error        { return e.cause }

// rangeErrors are gocron's errors for numbers that a form may have supplied.
var rangeErrors = map[string][]error{
	"the interval must be positive": {gocron.ErrDurationJobIntervalZero,
		gocron.ErrDurationJobIntervalNegative, gocron.ErrDailyJobZeroInterval,
		gocron.ErrWeeklyJobZeroInterval, gocron.ErrMonthlyJobZeroInterval},
	"the hour must be from 0 to 23": {gocron.ErrDailyJobHours, gocron.ErrWeeklyJobHours,
		gocron.ErrMonthlyJobHours},
	"the minute and the second must be from 0 to 59": {gocron.ErrDailyJobMinutesSeconds,
		gocron.ErrWeeklyJobMinutesSeconds, gocron.ErrMonthlyJobMinutesSeconds},
	"the day of the month must be from 1 to 31, or from -1 to -31": {gocron.ErrMonthlyJobDays},
	"the time has passed": {gocron.ErrOneTimeJobStartDateTimePast},
}

// explainRange returns an Error if err is among rangeErrors, and otherwise err.
func explainRange(err error) error {
	for reason, causes := range rangeErrors {
		for _, cause := range causes {
			if errors.Is(err, cause) {
				return &Error{Reason: reason, Hint: cause.Error(), cause: cause}
			}
		}
	}
	return err
}
