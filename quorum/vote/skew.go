package vote

import "time"

// SlewRate returns how fast a clock may be corrected without counting as stepped, in seconds per
// second. The argument factor is the drift factor: the fraction by which two clocks may differ in
// speed. One clock may speed up while the other slows down, so the result is about half of the
// factor.
//
// The default factor of 0.16 gives 0.087. That suits chrony, which corrects by up to 1 s in 12 s. A
// factor of 0.001 would cover the 500 ppm of adjtime.
func SlewRate(factor float64) float64 { return factor / (2 - factor) }

// maxStep is the largest clock step that is ever ignored.
const maxStep = 100 * time.Millisecond

// A Skew estimates how far a node's wall clock is ahead of the local monotonic clock. The estimate
// is a range, because the node reads its clock at an unknown moment between request and reply.
type Skew struct {
	Known     bool
	low, high time.Duration
	At        time.Duration // the local monotonic clock at the last sample
	Own       time.Duration // the local wall clock minus the local monotonic clock, at that time
}

// A Sighting is one sample of a node's clock.
type Sighting struct {
	Node           time.Duration // the node's wall clock
	Sent, Received time.Duration // the local monotonic clock
	Own            time.Duration // the local wall clock minus the local monotonic clock
}

// Next adds a sample. It returns the new estimate, and how far the node's clock has stepped since
// the previous sample.
//
// Next widens the previous range by as much as a clock can have slewed at the given rate. If the
// sample's range lies outside the widened range, the gap between them is the step, and the estimate
// starts over. A step that is no larger than the argument limit is returned as 0.
func (s Skew) Next(
	sample Sighting, limit time.Duration, rate float64,
) (now Skew, step time.Duration) {
	now = Skew{Known: true, At: sample.Received, Own: sample.Own,
		low: sample.Node - sample.Received, high: sample.Node - sample.Sent}
	// Two batches can be in flight at once, and the earlier reply can be added last. The time since
	// the previous sample is then negative. The allowance for slewing would be negative too, and
	// would narrow the range, so the sample could look like a step. Start a new estimate instead.
	if !s.Known || sample.Received < s.At {
		return now, 0
	}
	slew := time.Duration(float64(sample.Received-s.At) * rate)
	low, high := s.low-slew, s.high+slew
	switch {
	case now.low > high:
		step = now.low - high
	case now.high < low:
		step = now.high - low
	default:
		// Both ranges contain the true offset, so intersect them.
		now.low = max(now.low, low)
		now.high = min(now.high, high)
	}
	if step.Abs() <= limit {
		return now, 0
	}
	return now, step
}

// Middle returns the midpoint of the range, which is the best estimate.
func (s Skew) Middle() time.Duration { return s.low + (s.high-s.low)/2 }

// StepLimit returns the largest clock step that the drift allowance covers for a lock with this
// TTL.
func StepLimit(ttl time.Duration, factor float64) time.Duration {
	return min(Drift(ttl, factor), maxStep)
}

// SameStep reports whether a node's clock has stepped by about the given step: own differs from it
// by at most twice the limit, or by at most 10%. own is zero if the clock has not stepped, and then
// never matches.
func SameStep(own, step, limit time.Duration) bool {
	return own != 0 && (own-step).Abs() <= max(2*limit, step.Abs()/10)
}
