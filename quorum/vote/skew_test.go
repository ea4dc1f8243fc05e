package vote

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A trueClock models a node's clock with a known offset.
type trueClock struct {
	ahead time.Duration // of the local monotonic clock
}

// sample returns a sample whose request took the time out, and whose reply took the time back.
func (c *trueClock) sample(sent, out, back time.Duration) Sighting {
	return Sighting{Node: sent + out + c.ahead, Sent: sent, Received: sent + out + back}
}

// If a clock does not step, no step is reported, whatever the round-trip times and the slewing. The
// true offset always lies between low and high.
func TestSkewBoundsTheTrueOffset(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		span := func(name string, low, high time.Duration) time.Duration {
			return time.Duration(rapid.Int64Range(int64(low), int64(high)).Draw(t, name))
		}
		limit := span("limit", 0, maxStep)
		c := trueClock{ahead: span("ahead", -1e6*time.Hour, 1e6*time.Hour)}
		now := span("now", 0, time.Hour)
		var s Skew
		for range rapid.IntRange(1, 30).Draw(t, "samples") {
			pause := span("pause", 0, 24*time.Hour)
			now += pause
			// The clock is slewed by at most 1 s in 12 s, in negligible increments.
			c.ahead += time.Duration(float64(pause) * rapid.Float64Range(-1.0/12, 1.0/12).Draw(t, "slew"))
			sample := c.sample(now, span("out", 0, 10*time.Second), span("back", 0, 10*time.Second))
			now = sample.Received
			var step time.Duration
			if s, step = s.Next(sample, limit, SlewRate(0.16)); step != 0 {
				t.Fatalf("got a step of %v, want none: %+v", step, s)
			}
			if c.ahead < s.low || c.ahead > s.high {
				t.Fatalf("the clock is %v ahead, the estimate is %v to %v", c.ahead, s.low, s.high)
			}
			if width := s.high - s.low; width > sample.Received-sample.Sent {
				t.Fatalf("an uncertainty of %v, the round trip was %v", width, sample.Received-sample.Sent)
			}
		}
	})
}

// A step is detected if it exceeds the sum of the limit, both round trips and the possible slewing.
// Its reported size is accurate to within that tolerance.
func TestSkewFindsSteps(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		span := func(name string, low, high time.Duration) time.Duration {
			return time.Duration(rapid.Int64Range(int64(low), int64(high)).Draw(t, name))
		}
		limit := span("limit", 0, maxStep)
		c := trueClock{ahead: span("ahead", -1e6*time.Hour, 1e6*time.Hour)}
		first := c.sample(0, span("out", 0, time.Second), span("back", 0, time.Second))
		s, step := Skew{}.Next(first, limit, SlewRate(0.16))
		if step != 0 {
			t.Fatalf("a step of %v at the first sample", step)
		}
		pause := span("pause", 0, time.Hour)
		actual := span("step", -2*time.Hour, 2*time.Hour)
		c.ahead += actual
		second := c.sample(first.Received+pause, span("out", 0, time.Second),
			span("back", 0, time.Second))
		tolerance := first.Received + second.Received - second.Sent +
			time.Duration(float64(second.Received-first.Received)*SlewRate(0.16)) + time.Microsecond
		now, step := s.Next(second, limit, SlewRate(0.16))
		switch {
		case step != 0 && (step.Abs() <= limit || (step-actual).Abs() > tolerance):
			t.Fatalf("a step of %v with limit %v, actual step %v, tolerance %v", step, limit, actual,
				tolerance)
		case step == 0 && actual.Abs() > limit+tolerance:
			t.Fatalf("a step of %v not found; limit %v, tolerance %v", actual, limit, tolerance)
		case c.ahead < now.low || c.ahead > now.high:
			if actual.Abs() > limit+tolerance {
				t.Fatalf("the clock is %v ahead, the estimate is %v to %v", c.ahead, now.low, now.high)
			}
		}
	})
}

func TestSkewIgnoresAStepWithinTheLimit(t *testing.T) {
	t.Parallel()
	const limit = 10 * time.Millisecond
	s, _ := Skew{}.Next(Sighting{}, limit, 0)
	for jump, want := range map[time.Duration]time.Duration{
		limit: 0, -limit: 0, limit + 1: limit + 1, -limit - 1: -limit - 1,
	} {
		if _, step := s.Next(Sighting{Node: jump}, limit, 0); step != want {
			t.Errorf("a jump of %v: got a step of %v, want %v", jump, step, want)
		}
	}
}

// Replies to batches can arrive in a different order than the batches were sent.
func TestSkewIgnoresOutOfOrderSamples(t *testing.T) {
	t.Parallel()
	c := trueClock{ahead: time.Hour}
	s, _ := Skew{}.Next(c.sample(10*time.Second, time.Millisecond, time.Millisecond), 0, 0)
	if _, step := s.Next(c.sample(5*time.Second, time.Millisecond, time.Second), 0, 0); step != 0 {
		t.Errorf("a step of %v from an older sample", step)
	}
}

func TestStepLimit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		ttl, want time.Duration
	}{
		{time.Second, 12 * time.Millisecond},
		{5 * time.Second, 52 * time.Millisecond},
		{10 * time.Second, 100 * time.Millisecond},
		{time.Hour, 100 * time.Millisecond},
	} {
		if got := StepLimit(c.ttl, 0.01); got != c.want {
			t.Errorf("TTL %v: limit %v, want %v", c.ttl, got, c.want)
		}
	}
}

func TestSameStep(t *testing.T) {
	t.Parallel()
	const h, ms = time.Hour, time.Millisecond
	for _, c := range []struct {
		name      string
		own, step time.Duration
		want      bool
	}{
		{"equal", h, h, true},
		{"slightly larger", h + 150*ms, h, true},
		{"slightly smaller", h - 150*ms, h, true},
		{"did not step", 0, h, false},
		{"did not step, beside a small step", 0, 150 * ms, false},
		{"in the other direction", -h, h, false},
		{"twice as large", 2 * h, h, false},
		{"half as large", h / 2, h, false},
	} {
		if got := SameStep(c.own, c.step, 100*ms); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
