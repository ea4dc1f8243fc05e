package integration

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// This file is the scenario that the tests of a partitioned and of a frozen minority share.

// maxOutageTTL is the longest TTL that surviveOutage tries.
const maxOutageTTL = 12 * ttl

// A minorityOutage keeps the first two of five nodes from answering the holder of the lock "k".
type minorityOutage struct {
	ttl        time.Duration // of the first try
	otherLocks int           // how many the holder takes and releases meanwhile

	begin, end func(holder Proxies)
}

// surviveOutage checks that the lock stays held against a contender for more than its TTL, and that
// other locks stay fast. It then ends the outage, and returns the lock, the contender and the TTL.
//
// The guarantee needs the other three nodes to answer in time. If the lock was lost because one of
// them did not, the scenario starts again with twice the TTL. Two holders fail the test in any try.
func (f *fixture) surviveOutage(
	outage minorityOutage,
) (*redlock.Lock, *redlock.Client, time.Duration) {
	f.Helper()
	for lockTTL := outage.ttl; ; lockTTL *= 2 {
		cfg := redlock.Config{TTL: lockTTL, NodeTimeout: lockTTL / 4, RenewEvery: ttl / 3}
		b := f.admittedClient(cfg)
		a, proxies := f.isolatedClient(cfg)
		contested := f.startContest(a, "k")
		outage.begin(proxies)
		won := contested.contenderWins(f, b, lockTTL+ttl)
		if !wasStarved(contested.first, proxies) {
			f.wantFastLocks(a, outage.otherLocks, cfg.NodeTimeout)
		}
		outage.end(proxies)
		if wasStarved(contested.first, proxies) && 2*lockTTL <= maxOutageTTL {
			f.Logf("repeating with twice the TTL: %v", context.Cause(contested.first.Context()))
			_ = errors.Join(a.Close(), b.Close()) // keys that stay will expire
			f.waitKeyGone(2*lockTTL, "k")
			continue
		}
		if won {
			f.Error("the contender got the lock")
		}
		f.wantHeld(contested.first)
		return contested.first, b, lockTTL
	}
}

// wasStarved reports whether l was lost after a node outside the minority had answered too late.
func wasStarved(l *redlock.Lock, holder Proxies) bool {
	isHealthy := func(addr string) bool { return slices.Contains(holder[2:].Addrs(), addr) }
	return slices.ContainsFunc(lateNodes(context.Cause(l.Context())), isHealthy)
}
