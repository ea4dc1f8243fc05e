package redisproc

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A view is what one member knows of the cluster, by member ID.
type view map[string]memberInfo

// A memberInfo is one line of CLUSTER NODES.
type memberInfo struct {
	primary string   // the ID of the member that it replicates, or "-"
	ranges  [][2]int // its slots: the first and last of each range
}

func (m memberInfo) has(slot int) bool {
	return slices.ContainsFunc(m.ranges, func(r [2]int) bool {
		return r[0] <= slot && slot <= r[1]
	})
}

func readView(ctx context.Context, n *Node) (view, error) {
	reply, err := n.Do(ctx, "CLUSTER", "NODES")
	if err != nil {
		return nil, n.wrap("read the members at", err)
	}
	const flags, primary, firstRange = 2, 3, 8 // positions in a line
	v := view{}
	for line := range strings.Lines(fmt.Sprint(reply)) {
		fields := strings.Fields(line)
		if len(fields) >= firstRange && !strings.Contains(fields[flags], "handshake") {
			v[fields[0]] = memberInfo{fields[primary], parseRanges(fields[firstRange:])}
		}
	}
	return v, nil
}

// parseRanges reads "5" and "7-9". It skips the marks of open migrations, which start with "[".
func parseRanges(fields []string) [][2]int {
	var ranges [][2]int
	for _, field := range fields {
		ends := strings.Split(field, "-")
		if first, err := strconv.Atoi(ends[0]); err == nil {
			last, _ := strconv.Atoi(ends[len(ends)-1])
			ranges = append(ranges, [2]int{first, last})
		}
	}
	return ranges
}

// Settle waits until the reachable members serve commands and agree on each other's roles and on
// the slots, and until each replica of a reachable primary has acknowledged data. The methods that
// change the cluster call it. Call it after a Restart, a Thaw or the end of a partition.
func (c *Cluster) Settle(ctx context.Context) error {
	return c.await(ctx, "settle", func(ctx context.Context) error {
		members := c.reachable()
		agreed, err := c.agreedView(ctx, members)
		for _, n := range members {
			if err == nil {
				err = c.checkMember(ctx, n, agreed, members)
			}
		}
		return err
	})
}

// agreedView returns the view that the members share, or an error that names a difference.
func (c *Cluster) agreedView(ctx context.Context, members Nodes) (view, error) {
	var agreed view
	for _, n := range members {
		v, err := readView(ctx, n)
		if err != nil {
			return nil, err
		}
		if agreed == nil {
			agreed = v
		}
		for _, other := range c.Nodes {
			got, want := v[c.ids[other]], agreed[c.ids[other]]
			sameRole := got.primary != "" && got.primary == want.primary
			if !slices.Equal(got.ranges, want.ranges) ||
				(!sameRole && slices.Contains(members, other)) {
				return nil, fmt.Errorf("%s knows %s as %v, and %s as %v",
					n.Addr(), other.Addr(), got, members[0].Addr(), want)
			}
		}
	}
	return agreed, nil
}

// checkMember returns nil if n serves commands, and its reachable replicas have acknowledged data.
func (c *Cluster) checkMember(ctx context.Context, n *Node, v view, members Nodes) error {
	state, err := n.Do(ctx, "CLUSTER", "INFO")
	if err != nil || !strings.Contains(fmt.Sprint(state), "cluster_state:ok") {
		return fmt.Errorf("the cluster is down at %s (error: %v)", n.Addr(), err)
	}
	info, err := n.Do(ctx, "INFO", "replication")
	if err != nil {
		return err
	}
	for _, replica := range members {
		online := fmt.Sprintf("port=%d,state=online,offset=", replica.port.Number())
		_, offset, found := strings.Cut(fmt.Sprint(info), online)
		if v[c.ids[replica]].primary == c.ids[n] && (!found || strings.HasPrefix(offset, "0,")) {
			return fmt.Errorf("%s has not acknowledged data of %s", replica.Addr(), n.Addr())
		}
	}
	return nil
}

// await calls check until it returns nil. Meanwhile it makes the members gossip.
func (c *Cluster) await(ctx context.Context, what string, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	const interval, checksPerGossip = 100 * time.Millisecond, 10
	var last error
	for i := 0; ; i++ {
		err := check(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		if i%checksPerGossip == 1 {
			_ = c.gossip(ctx) // the next check reports a member that fails
		}
		if err := sleep(ctx, interval); err != nil {
			return fmt.Errorf("redisproc: %s: %w (last error: %w)", what, err, last)
		}
	}
}

// gossip makes all reachable members exchange their roles and slots now. By itself, a member pings
// only one other member each second.
func (c *Cluster) gossip(ctx context.Context) error {
	members := c.reachable()
	for i, n := range members {
		var meets [][]any
		for _, other := range members[:i] {
			meets = append(meets,
				[]any{"CLUSTER", "MEET", "127.0.0.1", other.port.Number(), other.bus.announced()})
		}
		if _, err := n.doAll(ctx, meets...); err != nil {
			return n.wrap("introduce", err)
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
