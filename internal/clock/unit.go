package clock

import (
	"errors"
	"time"
)

// The texts of each warning about a duration that CheckUnit refuses.
const (
	UnitWarning = "a duration is below 1 ms"
	UnitAdvice  = "a number without a unit means nanoseconds: write the unit, as in 30*time.Second"
)

var errNoUnit = errors.New("below 1 ms; " + UnitAdvice)

// CheckUnit returns an error if a duration is so short that its unit was probably left out, as in
// WithTimeout(30). The caller puts the name of the setting and its value before the error's text.
func CheckUnit(d time.Duration) error {
	if d > 0 && d < time.Millisecond {
		return errNoUnit
	}
	return nil
}

// Round rounds a duration for display.
func Round(d time.Duration) time.Duration {
	if d >= time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}
