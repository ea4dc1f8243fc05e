package integration

import (
	"context"
	"fmt"
)

// A Migration moves one slot between two primaries, with the commands of "redis-cli --cluster
// reshard".
type Migration struct {
	cluster        *RedisCluster
	slot           int
	source, target *Node
}

// BeginMigration marks a slot as migrating from its primary to target. No key has moved yet.
func (c *RedisCluster) BeginMigration(
	ctx context.Context, slot int, target *Node,
) (*Migration, error) {
	shard, err := c.AwaitShard(ctx, slot)
	if err != nil {
		return nil, err
	}
	m := &Migration{cluster: c, slot: slot, source: shard.Primary, target: target}
	if err := target.cluster(ctx, "SETSLOT", slot, "IMPORTING", c.ids[m.source]); err != nil {
		return nil, err
	}
	return m, m.source.cluster(ctx, "SETSLOT", slot, "MIGRATING", c.ids[target])
}

// MoveKeys moves up to limit keys, and returns how many it found. Zero means that none is left.
func (m *Migration) MoveKeys(ctx context.Context, limit int) (int, error) {
	reply, err := m.source.Do(ctx, "CLUSTER", "GETKEYSINSLOT", m.slot, limit)
	keys, _ := reply.([]any)
	if len(keys) == 0 {
		return 0, m.source.wrap("list the keys of", err)
	}
	ip, err := m.cluster.network.ipOf(ctx, m.target)
	if err != nil {
		return 0, err
	}
	// Without REPLACE, so that it is an error if a client has created a key on both primaries.
	command := []any{"MIGRATE", ip, m.target.settings.port, "", 0, commandTimeout.Milliseconds(),
		"KEYS"}
	_, err = m.source.Do(ctx, append(command, keys...)...)
	return len(keys), m.source.wrap("migrate keys from", err)
}

// Finish moves the remaining keys one by one, assigns the slot to the target, and waits until all
// members agree.
func (m *Migration) Finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	for moved := 1; moved > 0; {
		var err error
		if moved, err = m.MoveKeys(ctx, 1); err != nil {
			return err
		}
	}
	for _, n := range []*Node{m.target, m.source} {
		if err := n.cluster(ctx, "SETSLOT", m.slot, "NODE", m.cluster.ids[m.target]); err != nil {
			return err
		}
	}
	shard, err := m.cluster.AwaitShard(ctx, m.slot)
	if err == nil && shard.Primary != m.target {
		err = fmt.Errorf("integration: slot %d is at %s after its move to %s", m.slot,
			shard.Primary.Addr(), m.target.Addr())
	}
	return err
}

// MoveSlot migrates a slot with all its keys to target.
func (c *RedisCluster) MoveSlot(ctx context.Context, slot int, target *Node) error {
	m, err := c.BeginMigration(ctx, slot, target)
	if err != nil {
		return err
	}
	return m.Finish(ctx)
}
