package redisproc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Failover makes a replica and its running primary swap roles without losing a write, by CLUSTER
// FAILOVER. It returns when the cluster is settled. If the election fails, as it may on a busy
// machine, Redis would repeat it only after four node timeouts. Failover then uses Takeover.
func (c *Cluster) Failover(ctx context.Context, replica *Node) error {
	if err := c.startFailover(ctx, replica); err != nil {
		return err
	}
	election, cancel := context.WithTimeout(ctx, 6*time.Second) // Redis gives up after five
	defer cancel()
	err := c.await(election, "fail over", replica.checkPrimary)
	if err == nil {
		err = c.Settle(ctx)
	}
	if err != nil || replica.checkPrimary(ctx) != nil {
		return c.Takeover(ctx, replica)
	}
	return nil
}

// startFailover repeats the command while the replica refuses it. It does so whenever its link to
// the primary on the cluster bus is closed, even if it reconnects a moment later.
func (c *Cluster) startFailover(ctx context.Context, replica *Node) error {
	return c.await(ctx, "fail over to "+replica.Addr(), func(ctx context.Context) error {
		_, err := replica.Do(ctx, "CLUSTER", "FAILOVER")
		return err
	})
}

// Takeover promotes a replica without its primary and without an election, by CLUSTER FAILOVER
// TAKEOVER. The primary may be down, frozen or cut off. It returns when the cluster is settled.
func (c *Cluster) Takeover(ctx context.Context, replica *Node) error {
	return c.await(ctx, "take over", func(ctx context.Context) error {
		if replica.checkPrimary(ctx) != nil {
			if _, err := replica.Do(ctx, "CLUSTER", "FAILOVER", "TAKEOVER"); err != nil {
				return err
			}
		}
		if err := c.Settle(ctx); err != nil {
			return err
		}
		return replica.checkPrimary(ctx) // it loses to a primary with a higher epoch
	})
}

func (n *Node) checkPrimary(ctx context.Context) error {
	info, err := n.info(ctx, "replication")
	if err == nil && info["role"] != "master" {
		err = fmt.Errorf("%s is a replica", n.Addr())
	}
	return err
}

// replicate repeats the command until n has heard of the primary.
func (c *Cluster) replicate(ctx context.Context, n, primary *Node) error {
	return c.await(ctx, "replicate", func(ctx context.Context) error {
		_, err := n.Do(ctx, "CLUSTER", "REPLICATE", c.ids[primary])
		return err
	})
}

// Drain gives all slots of a primary to heir, as the first step in removing a shard. Redis then
// makes the shard's servers replicas of heir. Drain returns when the cluster is settled. Slots with
// keys migrate as in MoveSlot. The others change hands at once, so nobody may write to them.
func (c *Cluster) Drain(ctx context.Context, primary, heir *Node) error {
	for {
		key, err := primary.Do(ctx, "RANDOMKEY")
		if err != nil {
			return primary.wrap("drain", err)
		}
		if key == nil {
			break
		}
		if err := c.MoveSlot(ctx, fmt.Sprint(key), heir); err != nil {
			return err
		}
	}
	shard, err := c.Replicas(ctx, primary)
	if err == nil {
		err = c.claimSlots(ctx, primary, heir)
	}
	if err != nil {
		return err
	}
	return c.awaitReplicas(ctx, heir, append(shard, primary))
}

// claimSlots makes heir announce the slots of primary as its own, with the highest epoch.
func (c *Cluster) claimSlots(ctx context.Context, primary, heir *Node) error {
	v, err := readView(ctx, heir)
	if err != nil {
		return err
	}
	commands := [][]any{{"MULTI"}, {"CLUSTER", "BUMPEPOCH"}}
	for _, r := range v[c.ids[primary]].ranges {
		commands = append(commands, []any{"CLUSTER", "DELSLOTSRANGE", r[0], r[1]},
			[]any{"CLUSTER", "ADDSLOTSRANGE", r[0], r[1]})
	}
	_, err = heir.doAll(ctx, append(commands, []any{"EXEC"})...)
	return heir.wrap("give slots to", err)
}

// awaitReplicas waits until the cluster is settled with these members as replicas of primary.
func (c *Cluster) awaitReplicas(ctx context.Context, primary *Node, want Nodes) error {
	err := c.await(ctx, "drain", func(ctx context.Context) error {
		got, err := c.Replicas(ctx, primary)
		for _, n := range want {
			if err == nil && !slices.Contains(got, n) {
				err = fmt.Errorf("%s is no replica of %s", n.Addr(), primary.Addr())
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.Settle(ctx)
}

// Remove deletes members that have no slots: the reachable members forget them, and they are
// killed. They stay in Nodes, and must not be restarted.
func (c *Cluster) Remove(ctx context.Context, members ...*Node) error {
	var forget [][]any
	for _, n := range members {
		forget = append(forget, []any{"CLUSTER", "FORGET", c.ids[n]})
	}
	var errs []error
	for _, n := range c.reachable() {
		if !slices.Contains(members, n) {
			errs = append(errs, n.forgetAll(ctx, forget))
		}
	}
	for _, n := range members {
		errs = append(errs, n.Kill())
	}
	return errors.Join(errs...)
}

// forgetAll ignores a refusal, because newer servers pass a FORGET on to the other members.
func (n *Node) forgetAll(ctx context.Context, commands [][]any) error {
	for _, command := range commands {
		_, err := n.Do(ctx, command...)
		if err != nil && !strings.Contains(err.Error(), "Unknown node") {
			return n.wrap("remove a member at", err)
		}
	}
	return nil
}
