package quorum

import (
	"slices"
	"testing"
	"time"
)

// A client that ignores deadlines can have a round trip of seconds. After that, batches must not
// wait for each other longer than after a lost reply.
func TestSpacingIsBoundByPatience(t *testing.T) {
	t.Parallel()
	s := &sender{timeout: 250 * time.Millisecond, closed: true, // sets no timer
		pace: pace{least: 10 * time.Second, before: 10 * time.Second, mean: 20 * time.Millisecond}}
	patience := s.pace.patience(s.timeout)
	if s.pace.batches() < 2 || s.pace.spacing() <= patience {
		t.Fatalf("%d batches %v apart, want several, further apart than %v", s.pace.batches(),
			s.pace.spacing(), patience)
	}
	s.batches = slices.Repeat([]*sentBatch{{took: time.Now().Add(-patience)}}, fewCallers)
	if !s.mayLeave() {
		t.Errorf("%v after the last batch left none may, and its reply may be lost", patience)
	}
}

func TestWhichNodeIsNearer(t *testing.T) {
	t.Parallel()
	near := pace{least: 100, mean: 150}
	for what, tc := range map[string]struct {
		p, other pace
		want     bool
	}{
		"the same":                     {p: near, other: near},
		"nothing known of it":          {other: near},
		"nothing known of the other":   {p: near},
		"the other has more to do":     {p: near, other: pace{least: 190, mean: 590}},
		"the other is twice as far":    {p: near, other: pace{least: 201, mean: 250}, want: true},
		"the other has become so slow": {p: near, other: pace{least: 100, mean: 601}, want: true},
	} {
		if got := tc.p.isNearer(&tc.other); got != tc.want {
			t.Errorf("%s: %v, want %v", what, got, tc.want)
		}
	}
}

func TestOnlyCallersOfAFarNodeLetEachOtherRunFirst(t *testing.T) {
	t.Parallel()
	one, two := map[string]*request{"a": nil}, map[string]*request{"a": nil, "b": nil}
	for what, tc := range map[string]struct {
		trip time.Duration
		busy map[string]*request
		want bool
	}{
		"far, in company":  {time.Millisecond, two, true},
		"far, alone":       {time.Millisecond, one, false},
		"near, in company": {100 * time.Microsecond, two, false},
	} {
		s := &sender{pace: pace{least: tc.trip}, outbox: outbox{busy: tc.busy}}
		if got := s.hasCompany(); got != tc.want {
			t.Errorf("%s: %v, want %v", what, got, tc.want)
		}
	}
}
