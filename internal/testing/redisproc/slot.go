package redisproc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

const slotCount = 16384

// Slot returns the hash slot of a key, as CLUSTER KEYSLOT does.
func Slot(key string) int {
	if _, rest, found := strings.Cut(key, "{"); found {
		if tag, _, found := strings.Cut(rest, "}"); found && tag != "" {
			key = tag
		}
	}
	var crc uint16 // CRC-16/XMODEM
	for _, b := range []byte(key) {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ (crc>>15)*0x1021
		}
	}
	return int(crc) % slotCount
}

// MoveSlot moves the slot of a key to another primary, key by key, with the commands that
// "redis-cli --cluster reshard" sends. It returns when the cluster is settled.
func (c *Cluster) MoveSlot(ctx context.Context, key string, to *Node) error {
	m, err := c.BeginMove(ctx, key, to)
	if err != nil {
		return err
	}
	return m.Finish(ctx, 0)
}

// A Move is an open migration of one slot. Finish or Abandon ends it.
type Move struct {
	From, To *Node

	cluster *Cluster
	slot    int
}

// BeginMove marks the slot of a key as migrating to another primary. It moves no key yet.
func (c *Cluster) BeginMove(ctx context.Context, key string, to *Node) (*Move, error) {
	from, err := c.Primary(ctx, key)
	if err != nil {
		return nil, err
	}
	m := &Move{From: from, To: to, cluster: c, slot: Slot(key)}
	if err := m.setSlot(ctx, to, "IMPORTING", c.ids[from]); err != nil {
		return nil, err
	}
	return m, m.setSlot(ctx, from, "MIGRATING", c.ids[to])
}

func (m *Move) setSlot(ctx context.Context, n *Node, args ...any) error {
	_, err := n.Do(ctx, append([]any{"CLUSTER", "SETSLOT", m.slot}, args...)...)
	return n.wrap(fmt.Sprintf("set slot %d to %v at", m.slot, args[0]), err)
}

// Keys returns the keys of the slot that are still at the source, in random order.
func (m *Move) Keys(ctx context.Context) ([]string, error) {
	reply, err := m.From.Do(ctx, "CLUSTER", "GETKEYSINSLOT", m.slot, 1_000_000)
	list, _ := reply.([]any)
	keys := make([]string, len(list))
	for i, j := range rand.Perm(len(list)) {
		keys[i] = fmt.Sprint(list[j])
	}
	return keys, m.From.wrap("list the keys at", err)
}

// MoveKey moves one key to the target. It does nothing if the source does not have the key.
func (m *Move) MoveKey(ctx context.Context, key string) error {
	args := []any{"MIGRATE", "127.0.0.1", m.To.port.Number(), key, 0,
		commandTimeout.Milliseconds(), "REPLACE"}
	if user, password := m.To.settings.credentials(); password != "" {
		args = append(args, "AUTH2", user, password)
	}
	_, err := m.From.Do(ctx, args...)
	return m.From.wrap("move "+key+" from", err)
}

// Finish moves the remaining keys in random order, with a pause after each, and gives the slot to
// the target. It returns when the cluster is settled.
func (m *Move) Finish(ctx context.Context, pause time.Duration) error {
	if err := m.moveKeys(ctx, pause); err != nil {
		return err
	}
	for _, n := range []*Node{m.To, m.From} {
		if err := m.setSlot(ctx, n, "NODE", m.cluster.ids[m.To]); err != nil {
			return err
		}
	}
	return m.cluster.Settle(ctx)
}

// moveKeys ends although clients write, because the source creates no key in a migrating slot.
func (m *Move) moveKeys(ctx context.Context, pause time.Duration) error {
	for {
		keys, err := m.Keys(ctx)
		if len(keys) == 0 {
			return err
		}
		for _, key := range keys {
			if err := m.MoveKey(ctx, key); err != nil {
				return err
			}
			if err := sleep(ctx, pause); err != nil {
				return err
			}
		}
	}
}

// Abandon leaves the slot with the source. Keys that were moved stay at the target, out of reach.
func (m *Move) Abandon(ctx context.Context) error {
	if err := m.setSlot(ctx, m.From, "STABLE"); err != nil {
		return err
	}
	return m.setSlot(ctx, m.To, "STABLE")
}
