package integration

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// A Shard is a primary and its Redis replica. After a failover, Replica is nil until the old
// primary has returned.
type Shard struct {
	Primary, Replica *Node
}

// A layout is the cluster as one member sees it, by member ID.
type layout map[string]memberState

// A memberState is one line of CLUSTER NODES, without the fields that differ between observers.
type memberState struct {
	primaryID string   // "-" for a primary
	slots     [][2]int // the first and the last slot of each range
	failed    bool     // a majority of the primaries considers it down
	reachable bool     // the observer has a link to it and knows its host name
}

// parseLayout parses the reply to CLUSTER NODES.
func parseLayout(text string) (layout, error) {
	l := layout{}
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 8 {
			return nil, fmt.Errorf("unexpected line in CLUSTER NODES: %q", line)
		}
		flags := strings.Split(fields[2], ",")
		state := memberState{primaryID: fields[3], failed: slices.Contains(flags, "fail")}
		state.reachable = fields[7] == "connected" && strings.Contains(fields[1], ","+loopback) &&
			!state.failed && !slices.Contains(flags, "fail?")
		for _, field := range fields[8:] {
			first, last, isRange := strings.Cut(field, "-")
			if !isRange {
				last = first
			}
			from, fromErr := strconv.Atoi(first)
			to, toErr := strconv.Atoi(last)
			if fromErr == nil && toErr == nil { // otherwise it is the note of a migration
				state.slots = append(state.slots, [2]int{from, to})
			}
		}
		l[fields[0]] = state
	}
	return l, nil
}

// agreedLayout returns the layout, or an error unless all connected members have the same.
func (c *RedisCluster) agreedLayout(ctx context.Context) (agreed layout, err error) {
	for _, n := range c.connected() {
		reply, err := n.Do(ctx, "CLUSTER", "NODES")
		if err != nil {
			return nil, n.wrap("CLUSTER NODES", err)
		}
		l, err := parseLayout(fmt.Sprint(reply))
		if err != nil {
			return nil, err
		}
		if agreed != nil && !reflect.DeepEqual(l, agreed) {
			return nil, fmt.Errorf("%s sees\n%v\nbut another member sees\n%v", n.Addr(), l, agreed)
		}
		agreed = l
	}
	return agreed, nil
}

// shardIn returns the shard that has a slot in the given layout.
func (c *RedisCluster) shardIn(l layout, slot int) (s Shard) {
	contains := func(r [2]int) bool { return r[0] <= slot && slot <= r[1] }
	for _, n := range c.Members {
		if slices.ContainsFunc(l[c.ids[n]].slots, contains) {
			s.Primary = n
		}
	}
	for _, n := range c.Members {
		if s.Primary != nil && l[c.ids[n]].primaryID == c.ids[s.Primary] {
			s.Replica = n
		}
	}
	return s
}

// Slot returns the slot of a key.
func (c *RedisCluster) Slot(ctx context.Context, key string) (int, error) {
	n := c.connected()[0]
	reply, err := n.Do(ctx, "CLUSTER", "KEYSLOT", key)
	slot, _ := reply.(int64)
	return int(slot), n.wrap("CLUSTER KEYSLOT", err)
}

// AwaitShard waits until the connected members agree on a primary for the slot that is connected
// too. After a primary is killed or isolated, it therefore waits for the failover.
func (c *RedisCluster) AwaitShard(ctx context.Context, slot int) (s Shard, err error) {
	err = awaitCluster(ctx, "the slot has a primary", func(ctx context.Context) error {
		l, err := c.agreedLayout(ctx)
		if err != nil {
			return err
		}
		if s = c.shardIn(l, slot); !slices.Contains(c.connected(), s.Primary) {
			return fmt.Errorf("slot %d has no connected primary", slot)
		}
		return nil
	})
	return s, err
}

// OtherSlots returns one slot of each of the two shards that do not have the given slot.
func (c *RedisCluster) OtherSlots(ctx context.Context, slot int) (others []int, err error) {
	err = awaitCluster(ctx, "the members agree", func(ctx context.Context) error {
		l, err := c.agreedLayout(ctx)
		own := c.shardIn(l, slot).Primary
		for _, n := range c.Members {
			if slots := l[c.ids[n]].slots; n != own && len(slots) > 0 {
				others = append(others, slots[0][0])
			}
		}
		return err
	})
	return others, err
}

// AwaitFailed waits until the connected members agree that a member is down.
func (c *RedisCluster) AwaitFailed(ctx context.Context, n *Node) error {
	return awaitCluster(ctx, "the member counts as failed", func(ctx context.Context) error {
		l, err := c.agreedLayout(ctx)
		if err == nil && !l[c.ids[n]].failed {
			err = fmt.Errorf("%s has no fail flag", n.Addr())
		}
		return err
	})
}

// AwaitHealthy waits until all members reach each other and serve clients, and each primary has a
// replica that is in sync.
func (c *RedisCluster) AwaitHealthy(ctx context.Context) error {
	return awaitCluster(ctx, "the cluster is healthy", func(ctx context.Context) error {
		l, err := c.agreedLayout(ctx)
		if err != nil {
			return err
		}
		replicated := map[string]bool{}
		for _, n := range c.Members {
			state := l[c.ids[n]]
			if !state.reachable {
				return fmt.Errorf("%s is not reachable", n.Addr())
			}
			if err := n.wantInReply(ctx, "cluster_state:ok", "CLUSTER", "INFO"); err != nil {
				return err
			}
			if len(l[state.primaryID].slots) == 0 {
				continue
			}
			replicated[state.primaryID] = true
			err := n.wantInReply(ctx, "master_link_status:up", "INFO", "replication")
			if err != nil {
				return err
			}
		}
		if len(replicated) != shardCount {
			return fmt.Errorf("%d primaries have a replica, want %d", len(replicated), shardCount)
		}
		return nil
	})
}

// wantInReply returns nil if the reply to a command contains the text.
func (n *Node) wantInReply(ctx context.Context, text string, command ...any) error {
	reply, err := n.Do(ctx, command...)
	if err == nil && !strings.Contains(fmt.Sprint(reply), text) {
		err = errors.New("the reply lacks " + text)
	}
	return n.wrap(fmt.Sprintf("%v", command), err)
}
