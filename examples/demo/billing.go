package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// The job with WithExactlyOnce, and its interval.
const (
	billingJob    = "billing"
	billingPeriod = 2 * time.Second
)

// billingWait is how long the billing job may take to catch up at the end.
const billingWait = time.Minute

// bill returns the function of the billing job. It adds a charge to the tick's transaction.
func bill(d *recorder) func(context.Context, schedule.Tick) error {
	return func(ctx context.Context, tick schedule.Tick) error {
		if tx := ctx.Value(txKey{}).(*transaction); !tick.Manual {
			tx.Charges = append(tx.Charges, tick.At)
		}
		return work(d, 300*time.Millisecond)(ctx, tick)
	}
}

// awaitBilling waits until the billing job has committed the ticks that are due now.
// It gives up after billingWait.
func awaitBilling(ctx context.Context, s *cluster) error {
	last := time.Now().Truncate(billingPeriod)
	s.mu.Lock()
	s.billed = last
	s.mu.Unlock()
	client, err := newClient("operator", s.addrs, 0)
	if err != nil {
		return err
	}
	defer client.Close()
	s.logf("waiting for the ticks that %s owes", billingJob)
	resumed := false // the user may have paused the job
	poll(ctx, billingWait, func() bool {
		resumed = resumed || schedule.Resume(ctx, client, billingJob) == nil
		return slices.ContainsFunc(s.accounts.all(),
			func(at time.Time) bool { return !at.Before(last) })
	})
	return ctx.Err()
}

// A billingVerdict counts the ticks and the charges of the billing job.
type billingVerdict struct{ due, charged, lost, twice, owed int }

// checkBilling checks that each tick up to the last has one charge, in order. It accepts no reason
// for a lost tick. Ticks after done are still owed, which only a slow machine explains.
func (v *verdict) checkBilling(charges []time.Time, done, last time.Time) {
	counts := make(map[int64]int)
	for _, at := range charges {
		counts[at.UnixMilli()]++
	}
	for at := last; !last.IsZero() && !at.Before(v.from); at = at.Add(-billingPeriod) {
		n := counts[at.UnixMilli()]
		v.billing.due++
		v.billing.charged += n
		switch {
		case n == 1:
			continue
		case n == 0 && at.After(done):
			v.billing.owed++
			continue
		case n == 0:
			v.billing.lost++
		default:
			v.billing.twice++
		}
		v.violations = append(v.violations,
			fmt.Sprintf("%q at %s was charged %d times", billingJob, clockTime(at), n))
	}
	slow := slices.ContainsFunc(v.slow,
		func(f fault) bool { return f.to.After(last.Add(billingWait / 2)) })
	if v.billing.owed > 0 && !slow {
		v.violations = append(v.violations, fmt.Sprintf("%q did not catch up", billingJob))
	}
	if !slices.IsSortedFunc(charges, time.Time.Compare) {
		v.violations = append(v.violations, fmt.Sprintf("%q was charged out of order", billingJob))
	}
}
