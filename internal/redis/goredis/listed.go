package goredis

import (
	"slices"
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
)

// This file decides which entries in the list of a Sentinel group or a cluster count as servers. It
// does no I/O. integration/model/replicas checks the rule.

const (
	// A sentinel pings each member once a second. It counts another sentinel as silent sooner than a
	// server. Suppose that it is cut off from all of them at 03:00:00. If the servers seemed gone
	// first, it would leave them out while it still believed that it hears a majority.
	sentinelSilence = 3 * time.Second
	serverSilence   = 5 * time.Second
)

// A sentinelView is what one sentinel says about a group. It lacks what the sentinel refuses to
// say.
type sentinelView struct {
	id       string
	primary  map[string]string
	others   []map[string]string // the other sentinels
	replicas []map[string]string
}

// memberIDs returns the IDs of the sentinels and of the primary.
func (v sentinelView) memberIDs() []string {
	all := []string{v.id, v.primary["runid"]}
	for _, other := range v.others {
		all = append(all, other["runid"])
	}
	return slices.DeleteFunc(all, func(id string) bool { return id == "" })
}

// servers returns how many servers count, with the primary. It is 0 if the sentinel does not say.
func (v sentinelView) servers() int {
	replicas, err := strconv.Atoi(v.primary["num-slaves"])
	switch {
	case err != nil:
		return 0
	case !v.hearsMajority():
		return 1 + replicas
	}
	return redisinfo.CountListed(1+replicas, countSilent(v.replicas, serverSilence))
}

// hearsMajority reports whether the sentinel hears enough others for a failover. Otherwise it may
// be the one that is cut off, and the servers that are silent for it may have a new primary.
func (v sentinelView) hearsMajority() bool {
	quorum, quorumErr := strconv.Atoi(v.primary["quorum"])
	others, othersErr := strconv.Atoi(v.primary["num-other-sentinels"])
	heard := 1 + len(v.others) - countSilent(v.others, sentinelSilence)
	return quorumErr == nil && othersErr == nil && heard >= max(quorum, (1+others)/2+1)
}

// countSilent returns how many members have not answered a sentinel's pings for this long.
func countSilent(members []map[string]string, d time.Duration) (silent int) {
	for _, member := range members {
		if ms, _ := strconv.ParseInt(member["last-ok-ping-reply"], 10, 64); ms >= d.Milliseconds() {
			silent++
		}
	}
	return silent
}
