package vote

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A trueClock is a node's clock as it really is, for sightings of it.
type trueClock struct {
	ahead time.Duration // of our monotonic clock
}

// see makes a sighting: the node read its clock at some moment between sent and received.
func (c *trueClock) see(sent, out, back time.Duration) Sighting {
	return Sighting{Node: sent + out + c.ahead, Sent: sent, Received: sent + out + back}
}

// TestSkewHoldsTheTruth: if a clock does not step, no step is reported, however long round trips
// take and however the clock is slewed. The true difference is always between least and most.
func TestSkewHoldsTheTruth(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		span := func(name string, low, high time.Duration) time.Duration {
			return time.Duration(rapid.Int64Range(int64(low), int64(high)).Draw(t, name))
		}
		limit := span("limit", 0, maxStep)
		c := trueClock{ahead: span("ahead", -1e6*time.Hour, 1e6*time.Hour)}
		now := span("now", 0, time.Hour)
		var s Skew
		for range rapid.IntRange(1, 30).Draw(t, "sightings") {
			pause := span("pause", 0, 24*time.Hour)
			now += pause
			// The clock is slewed by no more than 1 s in 12, in steps that are too small to matter.
			c.ahead += time.Duration(float64(pause) * rapid.Float64Range(-1.0/12, 1.0/12).Draw(t, "slew"))
			see := c.see(now, span("out", 0, 10*time.Second), span("back", 0, 10*time.Second))
			now = see.Received
			var step time.Duration
			if s, step = s.Next(see, limit, SlewRate(0.16)); step != 0 {
				t.Fatalf("a step of %v, there was none: %+v", step, s)
			}
			if c.ahead < s.least || c.ahead > s.most {
				t.Fatalf("the clock is %v ahead, known is %v to %v", c.ahead, s.least, s.most)
			}
			if width := s.most - s.least; width > see.Received-see.Sent {
				t.Fatalf("an uncertainty of %v, the round trip was %v", width, see.Received-see.Sent)
			}
		}
	})
}

// TestSkewFindsSteps: a step is found if it is larger than the limit, both round trips and the
// possible slewing together. Its size is right to within these.
func TestSkewFindsSteps(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		span := func(name string, low, high time.Duration) time.Duration {
			return time.Duration(rapid.Int64Range(int64(low), int64(high)).Draw(t, name))
		}
		limit := span("limit", 0, maxStep)
		c := trueClock{ahead: span("ahead", -1e6*time.Hour, 1e6*time.Hour)}
		first := c.see(0, span("out", 0, time.Second), span("back", 0, time.Second))
		s, step := Skew{}.Next(first, limit, SlewRate(0.16))
		if step != 0 {
			t.Fatalf("a step of %v at the first sighting", step)
		}
		pause := span("pause", 0, time.Hour)
		made := span("step", -2*time.Hour, 2*time.Hour)
		c.ahead += made
		second := c.see(first.Received+pause, span("out", 0, time.Second), span("back", 0, time.Second))
		unsure := first.Received + second.Received - second.Sent +
			time.Duration(float64(second.Received-first.Received)*SlewRate(0.16)) + time.Microsecond
		now, step := s.Next(second, limit, SlewRate(0.16))
		switch {
		case step != 0 && (step.Abs() <= limit || (step-made).Abs() > unsure):
			t.Fatalf("a step of %v with limit %v, made was %v; unsure by %v", step, limit, made, unsure)
		case step == 0 && made.Abs() > limit+unsure:
			t.Fatalf("a step of %v not found; limit %v, unsure by %v", made, limit, unsure)
		case c.ahead < now.least || c.ahead > now.most:
			if made.Abs() > limit+unsure {
				t.Fatalf("the clock is %v ahead, known is %v to %v", c.ahead, now.least, now.most)
			}
		}
	})
}

// TestSkewOfOldSightings: batches can be answered in another order than they left.
func TestSkewOfOldSightings(t *testing.T) {
	t.Parallel()
	c := trueClock{ahead: time.Hour}
	s, _ := Skew{}.Next(c.see(10*time.Second, time.Millisecond, time.Millisecond), 0, 0)
	if _, step := s.Next(c.see(5*time.Second, time.Millisecond, time.Second), 0, 0); step != 0 {
		t.Errorf("a step of %v by an older sighting", step)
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

func TestTogether(t *testing.T) {
	t.Parallel()
	const h, ms = time.Hour, time.Millisecond
	for _, c := range []struct {
		name  string
		steps []time.Duration
		step  time.Duration
		want  int
	}{
		{"all", []time.Duration{h, h, h}, h, 3},
		{"found at slightly different moments", []time.Duration{h, h + 150*ms, h - 150*ms}, h, 3},
		{"some did not", []time.Duration{h, 0, 0}, h, 1},
		{"in the other direction", []time.Duration{h, -h, h}, h, 2},
		{"of another size", []time.Duration{h, 2 * h, h / 2}, h, 1},
		{"none", nil, h, 0},
	} {
		if got := Together(c.steps, c.step, 100*ms); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
