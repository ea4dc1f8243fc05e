package goredis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A directory says which member of a Redis Cluster is the primary of a node's slot.
type directory interface {
	// findPrimary returns a node for the primary. That is current, if current is still the primary.
	findPrimary(ctx context.Context, current *RedisNode, order lookupOrder) (*RedisNode, error)

	// clusterClient returns a client for keys in any slot.
	clusterClient() *redis.ClusterClient

	// close closes the connections that the directory has made.
	close()
}

// A clientDirectory uses the slot map of a user's ClusterClient.
type clientDirectory struct {
	client                  *redis.ClusterClient
	key                     string // any key in the slot
	timeout, connectTimeout time.Duration
}

func (d *clientDirectory) findPrimary(
	ctx context.Context, current *RedisNode, _ lookupOrder,
) (*RedisNode, error) {
	if current != nil {
		// ForEachMaster reloads the map on this goroutine. ReloadState would start another, which
		// can be neither awaited nor protected from a panic.
		nothing := func(context.Context, *redis.Client) error { return nil }
		err := d.client.ForEachMaster(ctx, nothing)
		if err != nil {
			return nil, redisaddr.HideIn(HidePassword(err, d.client), d.client.Options().Addrs...)
		}
	}
	primary, err := d.client.MasterForKey(ctx, d.key)
	if err != nil {
		return nil, redisaddr.HideIn(HidePassword(err, d.client), d.client.Options().Addrs...)
	}
	if current != nil && current.client == primary {
		return current, nil
	}
	return WrapWithTimeouts(primary, "", d.timeout, d.connectTimeout), nil
}

func (d *clientDirectory) clusterClient() *redis.ClusterClient { return d.client }
func (d *clientDirectory) close()                              {}

// maxOthersAsked is how many members a lookup asks at most, besides the seed and the primary.
const maxOthersAsked = 3

// A seedDirectory reads CLUSTER SLOTS itself: first from the configured address, which is the seed,
// and later also from the members that it has learned of.
//
// go-redis could read it too, but a malformed reply could then crash the process.
type seedDirectory struct {
	dialer *nodeDialer
	slot   int

	mu     sync.Mutex           // guards the fields below
	known  slotMap              // the latest that named a primary for the slot
	client *redis.ClusterClient // made on first use
	closed bool
}

func (d *seedDirectory) findPrimary(
	ctx context.Context, current *RedisNode, order lookupOrder,
) (*RedisNode, error) {
	slots, err := d.readFromAny(ctx, d.candidates(current.addr(), order))
	if err != nil {
		return nil, err
	}
	addr := slots.primaryOf(d.slot)
	if redisaddr.Canonical(addr) == redisaddr.Canonical(current.addr()) {
		return current, nil
	}
	return d.dialer.node("", addr), nil
}

// candidates returns the addresses to ask, in order. Members are picked at random, so that one with
// an outdated map cannot mislead every lookup.
func (d *seedDirectory) candidates(primary string, order lookupOrder) []string {
	d.mu.Lock()
	others := d.known.addrs()
	d.mu.Unlock()
	seed := d.dialer.options.Addr
	if !slices.Contains(others, seed) {
		others = append(others, seed)
	}
	others = slices.DeleteFunc(others, func(addr string) bool { return addr == primary })
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	others = others[:min(len(others), maxOthersAsked)]
	if seed != primary && !slices.Contains(others, seed) { // its name may lead to a new member
		others = append(others, seed)
	}
	if order == askPrimaryFirst {
		return slices.Insert(others, 0, primary)
	}
	return append(others, primary)
}

// readFromAny returns and stores the first usable slot map. It asks the next address when one has
// failed, or has not answered within the reply timeout.
func (d *seedDirectory) readFromAny(ctx context.Context, addrs []string) (slotMap, error) {
	ctx, cancel := context.WithCancel(ctx) // ends the goroutines that are still asking
	defer cancel()
	type answer struct {
		slots slotMap
		err   error
	}
	answers := make(chan answer, len(addrs))
	var firstErr error
	for asked, failed := 0, 0; failed < len(addrs); {
		var askNext <-chan time.Time
		if asked < len(addrs) {
			go func(addr string) {
				slots, err := d.read(ctx, addr)
				if err != nil {
					err = fmt.Errorf("CLUSTER SLOTS at %s: %w", redisaddr.Name(addr), err)
				}
				answers <- answer{slots: slots, err: err}
			}(addrs[asked])
			asked++
			askNext = time.After(d.dialer.timeout)
		}
		select {
		case a := <-answers:
			if a.err == nil {
				d.mu.Lock()
				defer d.mu.Unlock()
				d.known = a.slots
				return a.slots, nil
			}
			failed++
			firstErr = cmp.Or(firstErr, a.err)
		case <-askNext:
		}
	}
	return nil, firstErr
}

var errOtherCluster = errors.New("the server belongs to another cluster now")

// read asks one member for the slot map, on a connection of its own.
func (d *seedDirectory) read(ctx context.Context, addr string) (slots slotMap, err error) {
	defer redisnode.RecoverAsError(&err)
	client := newShortLivedClient(*d.dialer.optionsFor(ctx, addr, maxSlotRanges))
	defer client.Close()
	reply, err := client.Do(ctx, "cluster", "slots").Result()
	err = HidePassword(err, client)
	if redisnode.ReplyCode(err) == "NOPERM" {
		return nil, fmt.Errorf("%w (allow the user +cluster|slots and +cluster|nodes)", err)
	}
	if err != nil {
		return nil, err
	}
	if slots, err = parseSlots(reply, addr); err != nil {
		return nil, err
	}
	if slots.primaryOf(d.slot) == "" {
		return nil, fmt.Errorf("no member with a known address serves slot %d", d.slot)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	// The address of a former member can be reused. Only the seed may lead to another cluster.
	if addr != d.dialer.options.Addr && !d.known.sharesMember(slots) {
		return nil, errOtherCluster
	}
	return slots, nil
}

// clusterClient returns a client that gets its slot map from the directory, so go-redis never
// parses CLUSTER SLOTS itself.
func (d *seedDirectory) clusterClient() *redis.ClusterClient {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.client != nil {
		return d.client
	}
	d.client = redis.NewClusterClient(&redis.ClusterOptions{
		MaintNotificationsConfig: d.dialer.options.MaintNotificationsConfig,
		ClusterSlots: func(ctx context.Context) ([]redis.ClusterSlot, error) {
			ctx, cancel := context.WithTimeout(ctx, d.dialer.connectTimeout)
			defer cancel()
			return d.readFromAny(ctx, d.candidates(d.dialer.options.Addr, askOthersFirst))
		},
		NewClient: func(member *redis.Options) *redis.Client {
			return d.dialer.sharedClient(context.Background(), member.Addr)
		},
	})
	if d.closed {
		d.client.Close()
	}
	return d.client
}

func (d *seedDirectory) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	if d.client != nil {
		d.client.Close()
	}
}
