package clock

import "time"

// The texts of each warning about a duration for which LacksUnit is true.
const (
	UnitWarning = "a duration is below 1 ms"
	UnitAdvice  = "a number without a unit means nanoseconds: write the unit, as in 30*time.Second"
)

// LacksUnit reports whether a duration is so short that its unit was probably left out, as in
// WithTimeout(30). The settings that accept such a value warn of it. All others reject it.
func LacksUnit(d time.Duration) bool { return d > 0 && d < time.Millisecond }
