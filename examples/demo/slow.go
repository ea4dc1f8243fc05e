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
	// Only every third probe reads from the nodes, which is costly. That is still once in each
	// NodeTimeout.
	probesPerRead = 3
)

// probe measures delays until ctx ends. It writes a record whenever the replica woke up late,
// or the nodes answered late.
func probe(ctx context.Context, client *redlock.Client, d *recorder) {
	last := time.Now()
	for i := 0; sleepUntil(ctx, last.Add(probeInterval)) == nil; i++ {
		if i%probesPerRead == 0 {
			_, _ = client.Inspect(ctx, "demo: probe") // a stopped node fails at once
		}
		now := time.Now()
		if took := now.Sub(last); took > probeInterval+slowProbe {
			d.write(record{Kind: "slow", At: last.UnixMilli(), Late: took.Microseconds()})
		}
		last = now
	}
}

// measuredDelays returns the delays that the probes have measured.
func measuredDelays(records []entry) (delays []fault) {
	for _, e := range records {
		if e.Kind == "slow" {
			from := time.UnixMilli(e.At)
			to := from.Add(time.Duration(e.Late) * time.Microsecond)
			delays = append(delays, fault{kind: "slow", target: e.replica, from: from, to: to})
		}
	}
	return delays
}

// slowPeriods returns the measured delays, except those of a frozen replica. Each period includes a
// TTL, for a lock whose release failed.
func slowPeriods(records []entry, injected []fault) (periods []fault) {
	for _, d := range measuredDelays(records) {
		frozen := slices.ContainsFunc(injected, func(f fault) bool {
			return f.kind == "freeze" && f.target == d.target && f.from.Before(d.to) &&
				(f.to.IsZero() || f.to.After(d.from))
		})
		if !frozen {
			d.to = d.to.Add(ttl)
			periods = append(periods, d)
		}
	}
	return periods
}

// missByDelay records a tick that a measured delay has cost.
func (j *jobVerdict) missByDelay(at time.Time) {
	j.missed[reasonSlow]++
	j.lostToDelays = append(j.lostToDelays, clockTime(at))
}

func (v *verdict) wasSlowAfter(t time.Time) bool {
	return slices.ContainsFunc(v.slow, func(f fault) bool { return f.to.After(t) })
}
