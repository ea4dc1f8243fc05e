package main

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

func TestRenewalLagCountsFromTheDueTime(t *testing.T) {
	t.Parallel()
	const second = time.Second
	n := newRenewalTracker(2, 9*second) // renewed every 3 s
	n.record(0, false, 2*second, second)
	n.record(0, true, 5*second, second) // due at 4 s, done at 5 s
	n.record(1, false, 5*second, 0)
	n.record(1, true, 8*second, 0) // due at 8 s
	n.record(0, true, 9*second, second)
	if got := n.maxLag(); got != 2*second {
		t.Errorf("max lag is %v, want 2 s: due at 7 s, done at 9 s", got)
	}
	if got := n.renewed.Load(); got != 3 {
		t.Errorf("%d renewals, want 3", got)
	}
}

func TestOnlySuccessfulRenewalsOfTrackedLocksCount(t *testing.T) {
	t.Parallel()
	n := newRenewalTracker(1, time.Second)
	for _, r := range []redlock.Round{
		{Op: "extend", Name: "warm up"}, {Op: "unlock", Name: holdPrefix + "0"},
		{Op: "extend", Name: holdPrefix + "0", Err: redlock.ErrNoQuorum},
		{Op: "extend", Name: holdPrefix + "x"},
	} {
		n.round(r)
	}
	if got := n.renewed.Load(); got != 0 {
		t.Errorf("%d renewals, want none", got)
	}
	n.round(redlock.Round{Op: "extend", Name: holdPrefix + "0"})
	if got := n.renewed.Load(); got != 1 {
		t.Errorf("%d renewals, want 1", got)
	}
}
