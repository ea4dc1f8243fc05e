package once_test

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// A recipe is how an application suspends and reschedules a customer.
type recipe string

const (
	// The row stays and keeps its Since, and the job subtracts the suspensions. This is the recipe
	// of docs/exactly-once.md, whose SQL runs in integration/checkpoints.
	keepSince recipe = "keep Since"
	// The row is left out while it is suspended. It gets a new Since when it returns or is edited.
	newSince recipe = "new Since"
)

// billTakes is how long the transaction of a tick is open.
const billTakes = 5 * time.Second

// A customer is an application's record of one customer, who is billed by the row "bill". The
// service's mutex guards its fields.
type customer struct {
	*service
	recipe recipe

	since       time.Time
	edits       int
	suspensions []span // the last one has no end while isSuspended
	isSuspended bool
	isBroken    bool // the job fails
	invoices    []span
}

// apply carries out an act, if it concerns the customer.
func (c *customer) apply(what act) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now().UTC()
	switch what {
	case suspend:
		c.suspensions = append(c.suspensions, span{from: now})
		c.isSuspended = true
	case resume:
		c.suspensions[len(c.suspensions)-1].to = now
		c.isSuspended = false
	case reschedule:
		c.edits++
	case breakJob, fixJob:
		c.isBroken = what == breakJob
	}
	if what == create || c.recipe == newSince && (what == resume || what == reschedule) {
		c.since = now
	}
	if c.since.IsZero() || c.recipe == newSince && c.isSuspended {
		delete(c.rows, "bill")
		return
	}
	intervals := []time.Duration{10, 30, 15, 10, 20}
	c.rows["bill"] = schedule.Job{Name: "bill", Since: c.since, Run: c.bill,
		When:    every(intervals[c.edits%len(intervals)]),
		Options: []schedule.JobOption{schedule.WithExactlyOnce(), schedule.WithTimeout(time.Minute)}}
}

// bill is the job.
func (c *customer) bill(ctx context.Context, tick schedule.Tick) error {
	invoices, err := c.invoicesFor(span{tick.Previous.UTC(), tick.At})
	if err != nil {
		return err
	}
	clock.Sleep(ctx, billTakes)
	return checkpointtest.OnCommit(ctx, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.invoices = append(c.invoices, invoices...)
	})
}

// invoicesFor returns the parts of a period that the recipe bills.
func (c *customer) invoicesFor(rest span) (parts []span, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.isBroken:
		return nil, errBroken
	case c.recipe == newSince:
		return []span{rest}, nil
	case c.since.After(rest.to): // PostgreSQL would reject that range
		return nil, fmt.Errorf("the period %v ends before the row's Since", rest)
	}
	rest.from = clock.Later(rest.from, c.since)
	for _, off := range c.suspensions {
		if end := clock.Earlier(off.from, rest.to); end.After(rest.from) {
			parts = append(parts, span{rest.from, end})
		}
		if off.to.IsZero() {
			return parts, nil
		}
		rest.from = clock.Later(rest.from, off.to)
	}
	if rest.from.Before(rest.to) {
		parts = append(parts, rest)
	}
	return parts, nil
}
