package main

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// The demo's TTL and intervals are so short that a starved machine misses ticks without any
// injected fault. Each replica therefore measures its own delays, which then count as faults.
const (
	probeInterval = 150 * time.Millisecond
	slowProbe     = 100 * time.Millisecond // a probe normally takes a few milliseconds
)

// probe reads from the nodes until ctx ends. It writes a record whenever the replica woke up late,
// or the nodes answered late.
func probe(ctx context.Context, client *redlock.Client, d *recorder) {
	for last := time.Now(); sleepUntil(ctx, last.Add(probeInterval)) == nil; {
		_, _ = client.Inspect(ctx, "demo: probe") // a stopped node fails at once
		now := time.Now()
		if took := now.Sub(last); took > probeInterval+slowProbe {
			d.write(record{Kind: "slow", At: last.UnixMilli(), Late: took.Microseconds()})
		}
		last = now
	}
}

// slowPeriods returns the delays that the probes have measured, except those of a frozen replica.
// Each period includes a TTL, for a lock whose release failed.
func slowPeriods(records []entry, injected []fault) (periods []fault) {
	for _, e := range records {
		if e.Kind != "slow" {
			continue
		}
		from := time.UnixMilli(e.At)
		to := from.Add(time.Duration(e.Late) * time.Microsecond)
		frozen := slices.ContainsFunc(injected, func(f fault) bool {
			return f.kind == "freeze" && f.target == e.replica && f.from.Before(to) &&
				(f.to.IsZero() || f.to.After(from))
		})
		if !frozen {
			periods = append(periods, fault{kind: "slow", target: e.replica, from: from, to: to.Add(ttl)})
		}
	}
	return periods
}
