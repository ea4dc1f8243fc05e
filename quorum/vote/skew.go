package vote

import "time"

// SlewRate is how fast a clock may be corrected without a step: as fast as the drift allowance
// covers if one clock is made faster and the other slower. The default of 0.16 is for chrony, which
// corrects by up to 1 s in 12, and 0.001 would do for the 500 ppm of adjtime.
func SlewRate(factor float64) float64 { return factor / (2 - factor) }

// maxStep is the most that a clock may step unnoticed.
const maxStep = 100 * time.Millisecond

// A Skew is what is known of how far a node's wall clock is ahead of our monotonic clock: between
// least and most. Each reply tells it to within one round trip.
type Skew struct {
	Known       bool
	least, most time.Duration
	At          time.Duration // our monotonic clock
	Own         time.Duration // our wall clock minus our monotonic clock, then
}

// A Sighting is one reading of a node's clock.
type Sighting struct {
	Node           time.Duration // its wall clock
	Sent, Received time.Duration // our monotonic clock
	Own            time.Duration // our wall clock minus our monotonic clock
}

// Next takes in a sighting. It returns the new skew, and by how much the node's clock has jumped in
// between. The jump is 0 if round trips, slewing at this rate, and steps below limit can explain it.
// After a jump the skew starts anew.
func (s Skew) Next(see Sighting, limit time.Duration, rate float64) (now Skew, step time.Duration) {
	now = Skew{Known: true, At: see.Received, Own: see.Own,
		least: see.Node - see.Received, most: see.Node - see.Sent}
	if !s.Known || see.Received < s.At {
		return now, 0
	}
	slew := time.Duration(float64(see.Received-s.At) * rate)
	least, most := s.least-slew, s.most+slew
	switch {
	case now.least > most:
		step = now.least - most
	case now.most < least:
		step = now.most - least
	default:
		// Both ranges hold, so take the narrower limit on each side.
		now.least, now.most = max(now.least, least), min(now.most, most)
	}
	if step.Abs() <= limit {
		return now, 0
	}
	return now, step
}

// Middle is the best guess.
func (s Skew) Middle() time.Duration { return s.least + (s.most-s.least)/2 }

// StepLimit is the step that the drift allowance of a lock with this TTL covers.
func StepLimit(ttl time.Duration, factor float64) time.Duration {
	return min(Drift(ttl, factor), maxStep)
}

// Together counts how many of the steps are like the one given, itself included.
func Together(steps []time.Duration, step, limit time.Duration) (n int) {
	for _, other := range steps {
		if other != 0 && (other-step).Abs() <= max(2*limit, step.Abs()/10) {
			n++
		}
	}
	return n
}
