package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/quorumlock/quorumlock/integration"
	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
)

// An eventType is one way to disturb the cluster. cause returns when the cluster has settled.
type eventType struct {
	name  string
	cause func(run *clusterRun, ctx context.Context, own, other shardWithSlot) error
}

// A shardWithSlot is a shard and one of its slots. The "own" slot is that of the locks.
type shardWithSlot struct {
	integration.Shard
	slot int
}

var eventTypes = []eventType{
	{"our slot moves",
		func(run *clusterRun, ctx context.Context, own, other shardWithSlot) error {
			return run.redis.MoveSlot(ctx, own.slot, other.Primary)
		}},
	{"another slot moves",
		func(run *clusterRun, ctx context.Context, own, other shardWithSlot) error {
			return run.redis.MoveSlot(ctx, other.slot, own.Primary)
		}},
	{"our primary is killed",
		func(run *clusterRun, ctx context.Context, own, _ shardWithSlot) error {
			return run.killPrimary(ctx, own)
		}},
	{"another primary is killed",
		func(run *clusterRun, ctx context.Context, _, other shardWithSlot) error {
			return run.killPrimary(ctx, other)
		}},
	{"manual failover of our shard",
		func(run *clusterRun, ctx context.Context, own, _ shardWithSlot) error {
			return run.redis.FailOver(ctx, own.Shard)
		}},
}

// killPrimary kills a primary, waits for the failover, and restarts it without its data.
func (run *clusterRun) killPrimary(ctx context.Context, s shardWithSlot) error {
	if err := s.Primary.Kill(); err != nil {
		return err
	}
	if _, err := run.redis.AwaitShard(ctx, s.slot); err != nil {
		return err
	}
	return s.Primary.Start()
}

// An event lasts from its cause until locks are granted again, by the monotonic clock.
type event struct {
	name     string
	from, to int64
}

// causeEvents causes one event after another, with random pauses. Each type occurs once in each
// round. The last event may end after until.
func (run *clusterRun) causeEvents(ctx context.Context, from, until time.Time) error {
	for next := from; ; {
		for _, i := range run.random.Perm(len(eventTypes)) {
			next = next.Add(2*time.Second + time.Duration(run.random.Int64N(int64(8*time.Second))))
			if !next.Before(until) {
				return sleepUntil(ctx, until)
			}
			if err := sleepUntil(ctx, next); err != nil {
				return err
			}
			e, err := run.causeEvent(ctx, eventTypes[i])
			if err != nil {
				return fmt.Errorf("soak: %s: %w", e.name, err)
			}
			run.events = append(run.events, e)
			fmt.Printf("soak: %4.0f of %.0f s  %s  %s; no lock for %.1f s\n",
				next.Sub(from).Seconds(), until.Sub(from).Seconds(), clockTime(next), e.name,
				longestGap(holdsIn(run.snapshot()), e.from, e.to).Seconds())
			next = time.Now()
		}
	}
}

// causeEvent causes one event, and waits until the cluster is healthy and grants locks.
func (run *clusterRun) causeEvent(ctx context.Context, t eventType) (e event, err error) {
	e.name = t.name
	if err := run.redis.AwaitHealthy(ctx); err != nil {
		return e, err
	}
	others, err := run.redis.OtherSlots(ctx, run.slot)
	if err != nil {
		return e, err
	}
	own, other := shardWithSlot{slot: run.slot}, shardWithSlot{slot: others[run.random.IntN(2)]}
	for _, s := range []*shardWithSlot{&own, &other} {
		if s.Shard, err = run.redis.AwaitShard(ctx, s.slot); err != nil {
			return e, err
		}
	}
	e.from = monotonic.Now()
	if err := t.cause(run, ctx, own, other); err != nil {
		return e, err
	}
	if err := run.redis.AwaitHealthy(ctx); err != nil {
		return e, err
	}
	err = run.awaitLock(ctx)
	e.to = monotonic.Now()
	return e, err
}

// lockTimeout is how long a healthy cluster may grant no lock. It is far above the quarantine.
const lockTimeout = 2 * time.Minute

// awaitLock waits until a replica gets a lock.
func (run *clusterRun) awaitLock(ctx context.Context) error {
	start, seen := monotonic.Now(), len(run.snapshot())
	isNew := func(r record) bool { return r.Kind == kindHold && r.Hold.From > start }
	for !slices.ContainsFunc(run.snapshot()[seen:], isNew) {
		if time.Duration(monotonic.Now()-start) > lockTimeout {
			return errors.New("the cluster is healthy, but no replica gets a lock")
		}
		if err := sleepUntil(ctx, time.Now().Add(50*time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}

// printEvents prints, for each type of event, the longest time in which no lock was granted.
func printEvents(out io.Writer, events []event, holds []hold) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "event\tcount\twithout locks, median\tmax")
	for _, t := range eventTypes {
		var gaps []time.Duration
		for _, e := range events {
			if e.name == t.name {
				gaps = append(gaps, longestGap(holds, e.from, e.to))
			}
		}
		slices.Sort(gaps)
		if n := len(gaps); n > 0 {
			median := (gaps[(n-1)/2] + gaps[n/2]) / 2
			fmt.Fprintf(w, "%s\t%d\t%.1f s\t%.1f s\n", t.name, n, median.Seconds(),
				gaps[n-1].Seconds())
		} else {
			fmt.Fprintf(w, "%s\t0\t-\t-\n", t.name)
		}
	}
}
