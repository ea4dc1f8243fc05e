package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/redlock"
)

// lockScenes are the scenes of the suite "growth" for package redlock.
var lockScenes = []growthScene{
	{name: "locks", size: 100, setUp: useLongTTL, steps: []growthStep{
		{"Do, n names in turn", linear, doEach},
		{"Lock, Extend, Unlock, n held at once", linear, holdAll},
		{"DoAll, n names", linear, doAll},
	}},
	{name: "contention", size: 6, steps: []growthStep{
		{"Do, n callers for one name", linear, doOneName},
		{"DoAny, n callers fill n slots", linear, fillSlots},
	}},
	{name: "eviction", size: 100, policy: "volatile-lru", setUp: useLongTTL, steps: []growthStep{
		{"with spares: Do, n names in turn", linear, doEach},
		{"with spares: n held at once", linear, holdAll},
	}},
	{name: "lists of nodes", size: 5, steps: []growthStep{
		{"n clients start, and check the lists", linear, startClients},
		{"Client.Lists, beside n clients", linear, readLists},
	}},
}

// useLongTTL keeps renewals out of the counts, which would grow with the time of a step.
func useLongTTL(g *growthRig) (err error) {
	g.client, err = g.newClient(redlock.Config{TTL: 5 * time.Minute})
	return err
}

func doEach(g *growthRig) error {
	return g.forEach(1, func(name string) error { return g.client.Do(g.ctx, name, noWork) })
}

func holdAll(g *growthRig) (err error) {
	var locks []*redlock.Lock
	for _, name := range g.names() {
		lock, err := g.client.Lock(g.ctx, name)
		if err != nil {
			return err
		}
		locks = append(locks, lock)
	}
	for _, lock := range locks {
		err = errors.Join(err, lock.Extend(g.ctx), lock.Unlock(g.ctx))
	}
	return err
}

// doAll asks the context once for each name, as work on each of them would.
func doAll(g *growthRig) error {
	return g.client.DoAll(g.ctx, g.names(), func(ctx context.Context, locks []*redlock.Lock) error {
		for range locks {
			if err := ctx.Err(); err != nil {
				return err
			}
		}
		return nil
	})
}

func doOneName(g *growthRig) error {
	return g.forEach(g.n, func(string) error {
		return g.client.Do(g.ctx, "one", func(ctx context.Context, _ *redlock.Lock) error {
			sleep.For(ctx, time.Millisecond)
			return nil
		})
	})
}

// fillSlots lets each caller keep its slot until all have one.
func fillSlots(g *growthRig) error {
	slots := redlock.Slots("pool", g.n)
	var without sync.WaitGroup
	without.Add(g.n)
	return g.forEach(g.n, func(string) error {
		done := sync.OnceFunc(without.Done)
		defer done()
		return g.client.DoAny(g.ctx, slots, func(context.Context, *redlock.Lock) error {
			done()
			without.Wait()
			return nil
		})
	})
}

// startClients closes no client, so the earlier ones stay in the lists.
func startClients(g *growthRig) error {
	return g.forEach(1, func(name string) error {
		_, err := g.newClient(redlock.Config{Identity: name})
		return err
	})
}

func readLists(g *growthRig) error {
	_, err := g.client.Lists(g.ctx)
	return err
}
