package ledger

import "github.com/quorumlock/quorumlock/internal/script"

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
