package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// shown is what times are rounded to.
const shown = 10 * time.Microsecond

// A row is what the ticks of some replicas came to.
type row struct {
	cost
	trip time.Duration
	late []time.Duration // of each run, sorted
}

// part is the time within which p percent of the runs began.
func (r *row) part(p int) time.Duration { return r.late[(len(r.late)*p+99)/100-1].Round(shown) }

// replica starts a client and a scheduler. stop ends them.
func replica(ctx context.Context, n *nodes, identity string, delay time.Duration) (
	client *redlock.Client, scheduler *schedule.Scheduler, stop func(), err error,
) {
	cfg := redlock.Config{Addrs: n.Addrs(), Identity: identity, Logger: slog.New(slog.DiscardHandler)}
	if delay > 0 {
		cfg.Addrs, cfg.Clients = nil, n.dial(delay)
	}
	if client, err = redlock.New(cfg); err != nil {
		return nil, nil, nil, errors.Join(err, closeAll(cfg.Clients))
	}
	if scheduler, err = schedule.New(client); err != nil {
		return nil, nil, nil, errors.Join(err, client.Close(), closeAll(cfg.Clients))
	}
	scheduler.Start()
	return client, scheduler, func() {
		_, _, _ = scheduler.Shutdown(ctx), client.Close(), closeAll(cfg.Clients)
	}, nil
}

// measureTicks lets so many replicas run the jobs.
func measureTicks(ctx context.Context, n *nodes, s settings, replicas int, delay time.Duration) (r row, err error) {
	if r.trip, err = n.roundTrip(ctx, delay); err != nil {
		return r, err
	}
	var mu sync.Mutex
	late := map[int64][]time.Duration{} // by the second of the tick
	task := func(_ context.Context, tick schedule.Tick) error {
		since := time.Since(tick.At)
		mu.Lock()
		late[tick.At.Unix()] = append(late[tick.At.Unix()], since)
		mu.Unlock()
		time.Sleep(s.takes)
		return nil
	}
	began := time.Now().UnixMilli() // in the names, so that the jobs have no past
	for number := range replicas {
		_, scheduler, stop, err := replica(ctx, n, fmt.Sprint("replica-", number), delay)
		if err != nil {
			return r, err
		}
		defer stop()
		for i := range s.jobs {
			if _, err := scheduler.Add(fmt.Sprint(began, "-", i), gocron.CronJob("* * * * * *", true), task); err != nil {
				return r, err
			}
		}
	}
	// Half-way between two ticks, when the replicas have seen each other get some.
	warmUp := time.Duration(min(4*replicas, 30)) * time.Second
	from := time.Now().Truncate(time.Second).Add(warmUp + time.Second/2)
	if r.cost, err = n.count(ctx, from, s.span); err != nil {
		return r, err
	}
	mu.Lock()
	defer mu.Unlock()
	for i := range int64(s.span / time.Second) {
		r.late = append(r.late, late[from.Unix()+1+i]...)
	}
	if slices.Sort(r.late); len(r.late) == 0 {
		return r, errors.New("no tick ran")
	}
	return r, nil
}

// measureIdle measures a process with one held lock, and a scheduler whose job is not due.
func measureIdle(ctx context.Context, n *nodes, span time.Duration) (cost, error) {
	client, scheduler, stop, err := replica(ctx, n, "idle", 0)
	if err != nil {
		return cost{}, err
	}
	defer stop()
	nothing := func(context.Context, schedule.Tick) error { return nil }
	if _, err := scheduler.Add("yearly", gocron.CronJob("0 3 1 1 *", false), nothing); err != nil {
		return cost{}, err
	}
	if _, err := client.Lock(ctx, "held"); err != nil { // waits until the nodes vote
		return cost{}, err
	}
	return n.count(ctx, time.Now().Add(5*time.Second), span)
}

// measurePings is the floor of an idle process: so many messages to each node, as PINGs by go-redis alone.
func measurePings(ctx context.Context, n *nodes, span time.Duration, messages float64) (_ cost, err error) {
	clients := n.dial(0)
	defer func() { err = errors.Join(err, closeAll(clients)) }()
	var pinging sync.WaitGroup
	defer pinging.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began, apart := time.Now(), time.Duration(float64(span)/max(messages, 1))
	for _, c := range clients {
		pinging.Go(func() {
			for at := began.Add(apart); c.Ping(ctx).Err() == nil; at = at.Add(apart) {
				sleepUntil(ctx, at)
			}
		})
	}
	return n.count(ctx, began.Add(apart/2), span)
}
