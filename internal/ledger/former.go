package ledger

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// OffsetSuffix returns what the owner token of a tick's claim says about the job's offset from
// WithSpread. It precedes ClaimSuffix; claim.lua reads it.
func OffsetSuffix(offset time.Duration) string {
	if offset == 0 {
		return ""
	}
	return fmt.Sprintf(".s%d", offset/time.Second)
}

// OffsetOf returns the offset in an owner token. It is also 0 for a request, and for a claim of an
// earlier version.
func OffsetOf(owner string) time.Duration {
	_, text, _ := strings.Cut(owner[strings.LastIndexByte(owner, '/')+1:], ".s")
	seconds, _ := strconv.ParseInt(strings.TrimSuffix(text, ClaimSuffix), 10, 32)
	return time.Duration(seconds) * time.Second
}

// OtherSchedules returns the job's former schedules, for each node that knows any. A stored
// schedule with another description is among them, but none of its ticks count until it is
// replaced: only then does the node say since when they count.
func (r Snapshot) OtherSchedules(description string) (byNode [][]script.FormerSchedule) {
	for _, j := range r.nodes {
		if j == nil {
			continue
		}
		all := j.Former
		if j.ScheduleSince > 0 && j.Schedule.Description != description {
			all = append([]script.FormerSchedule{{Description: j.Schedule.Description}}, all...)
		}
		if len(all) > 0 {
			byNode = append(byNode, all)
		}
	}
	return byNode
}
