package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
)

// handoffs is the suite "handoff".
func handoffs(ctx context.Context, r *run) (report.Table, error) {
	r.rounds, r.duration = cmp.Or(r.rounds, 5), cmp.Or(r.duration, 700*time.Millisecond)
	t := report.Table{
		Title: "Hand-off of one lock", Columns: turnColumns,
		Method: fmt.Sprintf("An operation passes one lock from its holder to a waiter, on %d nodes."+
			" Each caller has its own client, releases the lock at once, and asks again only after"+
			" another caller has held it. redsync retries after 50 to 250 ms. The libraries take"+
			" turns for %v, in %d rounds.", len(r.nodes), r.duration, r.rounds),
	}
	for _, waiters := range []int{2, 16} {
		all := make([]contestant, len(r.libraries))
		var err error
		for i, lib := range r.libraries {
			group := &contenders{lib: lib}
			all[i] = contestant{lib.Name, lib.PlainCommands, group.passLock, group.close}
			err = errors.Join(err, group.open(ctx, r.nodes.Addrs(), waiters+1, nil))
		}
		if err == nil {
			err = r.takeTurns(ctx, &t, fmt.Sprint(waiters, " waiters"), r.nodes, all)
		}
		if err := errors.Join(err, closeAll(all)); err != nil {
			return t, err
		}
	}
	shares, err := fairness(ctx, r)
	t.Next = &shares
	return t, err
}

// contenders are clients of one library that compete for a lock.
type contenders struct {
	lib     peers.Library
	clients []peers.Client
}

// open adds count clients.
func (c *contenders) open(ctx context.Context, addrs []string, count int, dial peers.Dialer) error {
	for range count {
		client, err := c.lib.Open(ctx, addrs, dial)
		if err != nil {
			return err
		}
		c.clients = append(c.clients, client)
		if err := peers.WarmUp(ctx, client, c.lib.Key("warm up", time.Now().UnixNano())); err != nil {
			return err
		}
	}
	return nil
}

func (c *contenders) close() (err error) {
	for _, client := range c.clients {
		err = errors.Join(err, client.Close())
	}
	return err
}

// passLock passes one lock around for d.
func (c *contenders) passLock(ctx context.Context, d time.Duration) (result tally) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	name := c.lib.Key("hand-off", time.Now().UnixNano()) // an earlier turn may have left keys
	var mu sync.Mutex                                    // guards result and succeeded
	var succeeded chan struct{}                          // closed by the next holder
	var callers sync.WaitGroup
	for _, client := range c.clients {
		callers.Go(func() {
			for ctx.Err() == nil {
				lock, err := client.Lock(ctx, name)
				if err != nil { // Lock waits until ctx ends
					return
				}
				mine := make(chan struct{})
				mu.Lock()
				if succeeded != nil {
					close(succeeded)
					result.operations++
				}
				succeeded = mine
				mu.Unlock()
				if peers.Release(ctx, lock) != nil {
					mu.Lock()
					result.failed++
					mu.Unlock()
				}
				select {
				case <-mine:
				case <-ctx.Done():
				}
			}
		})
	}
	callers.Wait()
	result.busy = d
	return result
}
