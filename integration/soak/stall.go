package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// stallThreshold is the PING time that marks the machine as overloaded: half of the replicas'
// NodeTimeout.
const stallThreshold = nodeTimeout / 2

// A stall is a period in which the machine was too slow. It is detected without quorumlock, by a
// slow PING through a proxy that no replica uses.
type stall struct {
	node     int
	from, to time.Time
}

// watchForStalls pings every node until ctx ends, and records the stalls.
func (env *environment) watchForStalls(ctx context.Context) {
	var pingers sync.WaitGroup
	for i, n := range env.cluster.Nodes {
		pingers.Go(func() {
			c := redis.NewClient(&redis.Options{Addr: n.Addr(), MaxRetries: -1, DialerRetries: 1,
				ReadTimeout: 10 * time.Second})
			defer c.Close()
			for at := time.Now(); sleepUntil(ctx, at) == nil; {
				// A dead node returns an error, which is not a stall.
				err := c.Ping(ctx).Err()
				now := time.Now()
				if err == nil && now.Sub(at) > stallThreshold {
					env.mu.Lock()
					env.stalls = append(env.stalls, stall{node: i, from: at, to: now})
					env.mu.Unlock()
				}
				at = now.Add(50 * time.Millisecond)
			}
		})
	}
	pingers.Wait()
}

// machineStalls returns the stalls of nodes that had no fault at the time. A frozen node replies
// late on any machine.
func machineStalls(stalls []stall, faults []fault) (own []stall) {
	for _, st := range stalls {
		hasFault := slices.ContainsFunc(faults, func(f fault) bool {
			return slices.Contains(f.nodes, st.node) && !f.from.After(st.to) &&
				!f.to.Before(st.from)
		})
		if !hasFault {
			own = append(own, st)
		}
	}
	return own
}

// machineTooSlow explains a tick for which a replica got no majority, because each node that did
// not vote had either a fault or a stall.
func machineTooSlow(at time.Time, r record, faults []fault, stalls []stall) (reason, bool) {
	why := map[int]bool{} // nodes whose missing vote is explained
	detail := fmt.Sprintf("%s got no vote from nodes %s", r.Replica, nodeList(r.silentNodes))
	for _, f := range faults {
		hit := f.affected(r.silentNodes)
		if len(hit) == 0 || !f.mayAffect(at) || !f.startedBy(r.receivedAt) {
			continue
		}
		detail += "; " + f.String()
		for _, n := range hit {
			why[n] = true
		}
	}
	for _, n := range r.silentNodes {
		for _, st := range stalls {
			if why[n] || st.node != n || st.from.After(at.Add(grace)) || st.to.Before(at) {
				continue
			}
			why[n] = true
			detail += fmt.Sprintf("; a PING to node %d took %v, from %s", n+1,
				st.to.Sub(st.from).Round(time.Millisecond), preciseTime(st.from))
		}
	}
	return reason{kind: "the machine was too slow: no majority answered in time",
		detail: detail}, (r.Why == undecided || r.Why == tooLate) && len(why) >= quorum
}
