package status

import (
	"fmt"
	"strings"
)

// This file has the texts for a replica without a quorum.

const startingNotice = "Redis is new to this service, or has just restarted, so jobs wait until any" +
	" earlier lock has expired. No action is needed."

// outageHeadline returns the heading of the page.
func (all nodes) outageHeadline() string {
	switch {
	case all.quorumIn() > 0:
		return "Redis is not ready yet: " + all.countdown()
	case all.IsSingle():
		return all.String()
	}
	return "No quorum: too few Redis nodes are available"
}

// outageNotice names the cause and the remedy. The list of nodes has their errors.
func (all nodes) outageNotice() string {
	const effect = ", so this replica starts no job. "
	missing := all.missingReplicas()
	switch endsByItself := all.quorumIn() > 0; {
	case len(missing) > 0 && endsByItself:
		return "Redis replicas are missing at " + missing.notVoting() + effect +
			"Wait, and the jobs resume by themselves."
	case len(missing) > 0:
		return "Redis replicas are missing at " + missing.notVoting() + effect +
			"Follow the steps that the main page shows beside that address."
	case endsByItself:
		return "Redis has restarted, failed over or been flushed, so jobs wait until any earlier lock" +
			" has expired. They resume by themselves: do not restart Redis."
	case all.IsSingle():
		return "Redis is unavailable at " + all.notVoting() + effect +
			"Restore Redis, and the jobs resume by themselves."
	}
	return "Redis is unavailable at " + all.notVoting() + effect +
		fmt.Sprintf("Restore at least %s, and the jobs resume by themselves.",
			count(all.Quorum()-all.Votes(), "node"))
}

// outageLine returns the line of the health check. Probes may match its first two words.
func (all nodes) outageLine() string {
	line := "no quorum: " + all.String()
	if !all.IsSingle() {
		line += fmt.Sprintf(", ticks need %d", all.Quorum())
	}
	if all.quorumIn() > 0 {
		return line + "; " + all.countdown()
	}
	return line + "; this replica starts no job until it can use Redis"
}

// notVoting lists the addresses of the nodes that should vote, but do not.
func (all nodes) notVoting() string {
	var names []string
	for _, n := range all.inUse() {
		if n.Err != nil {
			names = append(names, n.Name)
		}
	}
	return strings.Join(names, ", ")
}
