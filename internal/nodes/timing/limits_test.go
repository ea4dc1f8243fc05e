package timing

import (
	"testing"
	"time"
)

const ms = time.Millisecond

var defaults = NewLimits(0, 10*time.Second, 3)

func TestLimitsFollowTheConfig(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ got, want Limits }{
		"defaults":           {defaults, Limits{2500 * ms, 250 * ms}},
		"one node":           {NewLimits(0, 10*time.Second, 1), Limits{2500 * ms, 2500 * ms}},
		"a long TTL":         {NewLimits(0, time.Hour, 3), Limits{5000 * ms, 250 * ms}},
		"a short TTL":        {NewLimits(0, 400*ms, 3), Limits{100 * ms, 100 * ms}},
		"NodeTimeout is set": {NewLimits(900*ms, time.Hour, 3), Limits{900 * ms, 900 * ms}},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, c.got, c.want)
		}
	}
}

func TestTheMinorityWaitGrowsUpToTheRequestTimeout(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		took, wait time.Duration
		limited    bool
	}{{ms, 250 * ms, true}, {400 * ms, 800 * ms, true}, {1250 * ms, 2500 * ms, false}} {
		if wait, limited := defaults.ForMinority(c.took); wait != c.wait || limited != c.limited {
			t.Errorf("after %v: got %v, %v, want %v, %v", c.took, wait, limited, c.wait, c.limited)
		}
	}
}

func TestTheRetryPauseLeavesTimeForTheNextBid(t *testing.T) {
	t.Parallel()
	silent := Split{Bid: 1, Took: 250 * ms, Waited: 249 * ms, NodeFailed: true}
	for name, c := range map[string]struct {
		split      Split
		left, want time.Duration // want is 0 if there is no retry
	}{
		"a second bid":  {Split{Bid: 2, Took: 10 * ms}, 900 * ms, 80 * ms},
		"little time":   {Split{Bid: 2, Took: 10 * ms}, 30 * ms, 10 * ms},
		"no time":       {Split{Bid: 1, Took: 10 * ms}, 19 * ms, 0},
		"a silent node": {silent, 900 * ms, 250 * ms / 4},
		"a blocker":     {Split{Bid: 1, Took: 10 * ms, Recheck: 60 * ms}, 70 * ms, 50 * ms},
	} {
		if got, ok := defaults.RetryPause(c.split, c.left); got != c.want || ok != (c.want > 0) {
			t.Errorf("%s: got %v, %v, want %v", name, got, ok, c.want)
		}
	}
}
