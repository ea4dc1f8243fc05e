package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
)

// A Relay is the baseline for hand-offs to waiters that are notified and do not poll. The holder
// deletes the key on a majority of the nodes and, in the same script, notifies the next caller.
// That caller sets the key on each node as soon as the node's notification arrives.
//
// A Relay is not a lock. The order of callers is fixed (see nextCaller), there is no queue, vote or
// timer, and the key does not name its owner.
type Relay struct {
	nodes []*redis.Client // a majority
	subs  []*redis.PubSub // one for each node

	mu      sync.Mutex            // guards results
	results map[string]chan error // by a caller's channel name: each node's answer to SET
}

const (
	relayConns = 2 // opened to each node in advance: one to delete the key and one to set it
	relayTTL   = time.Minute
)

func openRelay(ctx context.Context, addrs []string, dial Dialer) (Client, error) {
	r := &Relay{nodes: DialAll(addrs[:len(addrs)/2+1], dial), results: map[string]chan error{}}
	if err := Connect(ctx, r.nodes, relayConns); err != nil {
		return nil, errors.Join(err, CloseAll(r.nodes))
	}
	for _, n := range r.nodes {
		sub := n.Subscribe(ctx)
		r.subs = append(r.subs, sub)
		go r.listen(n, sub)
	}
	return r, nil
}

// listen sets each key that the node announces as free. Close ends it.
func (r *Relay) listen(n *redis.Client, sub *redis.PubSub) {
	for {
		msg, err := sub.ReceiveMessage(context.Background())
		if err != nil {
			return
		}
		r.mu.Lock()
		results := r.results[msg.Channel]
		r.mu.Unlock()
		results <- setKey(context.Background(), n, msg.Payload)
	}
}

// setKey is the cheapest possible acquire.
func setKey(ctx context.Context, n *redis.Client, name string) error {
	return n.SetArgs(ctx, name, "held", redis.SetArgs{Mode: "NX", TTL: relayTTL}).Err()
}

// Lock makes one attempt, like TryLock. Only a RelayCaller can wait.
func (r *Relay) Lock(ctx context.Context, name string) (Lock, error) { return r.TryLock(ctx, name) }

// TryLock implements Client.
func (r *Relay) TryLock(ctx context.Context, name string) (Lock, error) {
	err := r.onAllNodes(func(n *redis.Client) error { return setKey(ctx, n, name) })
	return relayLock{relay: r, name: name}, err
}

// onAllNodes calls f for all nodes concurrently.
func (r *Relay) onAllNodes(f func(*redis.Client) error) error {
	errs := make([]error, len(r.nodes))
	var wg sync.WaitGroup
	for i, n := range r.nodes {
		wg.Go(func() { errs[i] = f(n) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Close implements Client.
func (r *Relay) Close() error {
	var errs []error
	for _, sub := range r.subs {
		errs = append(errs, sub.Close())
	}
	return errors.Join(append(errs, CloseAll(r.nodes))...)
}

// A RelayCaller is one place in the fixed order of a Relay.
type RelayCaller struct {
	lock    relayLock
	results chan error
}

// Join subscribes one caller of one process to the key name. callers is the number of callers in
// each process. The subscription lasts until Close, so the last Unlock of a round still finds a
// subscriber.
func (r *Relay) Join(
	ctx context.Context, name string, callers []int, process, caller int,
) (*RelayCaller, error) {
	channel := func(process, caller int) string {
		return fmt.Sprintf("%s/%d/%d", name, process, caller)
	}
	own, results := channel(process, caller), make(chan error, len(r.nodes))
	r.mu.Lock()
	r.results[own] = results
	r.mu.Unlock()
	for _, sub := range r.subs {
		if err := sub.Subscribe(ctx, own); err != nil {
			return nil, err
		}
	}
	c := &RelayCaller{relayLock{r, name, channel(nextCaller(callers, process, caller))}, results}
	if process == 0 && caller == 0 { // the first caller has no predecessor, so it notifies itself
		return c, relayLock{r, name, own}.Unlock(ctx)
	}
	return c, nil
}

// nextCaller returns the successor of a caller: the caller with the same index in the next process
// that has one. After the last process, the index grows by one. callers is the number of callers
// in each process.
func nextCaller(callers []int, process, caller int) (int, int) {
	for {
		if process++; process == len(callers) {
			process, caller = 0, (caller+1)%slices.Max(callers)
		}
		if caller < callers[process] {
			return process, caller
		}
	}
}

// Lock waits until the caller's predecessor has unlocked and the key is set again.
func (c *RelayCaller) Lock(ctx context.Context, _ string) (Lock, error) {
	for range cap(c.results) {
		select {
		case err := <-c.results:
			if err != nil {
				return nil, err
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return c.lock, nil
}

// A relayLock is a key that a Relay has set.
type relayLock struct {
	relay *Relay
	name  string
	next  string // the successor's channel; empty if there is none
}

// deleteAndNotify returns the number of subscribers that received the notification.
var deleteAndNotify = redis.NewScript(`redis.call('DEL', KEYS[1])
return redis.call('PUBLISH', ARGV[1], KEYS[1])`)

// Unlock repeats the notification until the successor has subscribed, which can take a moment at
// the start of a round.
func (l relayLock) Unlock(ctx context.Context) error {
	return l.relay.onAllNodes(func(n *redis.Client) error {
		for {
			receivers, err := deleteAndNotify.Run(ctx, n, []string{l.name}, l.next).Int()
			if err != nil || receivers > 0 || l.next == "" {
				return err
			}
			sleep.For(ctx, time.Millisecond)
		}
	})
}
