package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/redlock"
)

// "No such job" and "free" are true of what the nodes store, but can mislead. Hints add the reason.

// jobRetention is how long the nodes keep a job that no replica announces.
const jobRetention = 7 * 24 * time.Hour

// noJob is the error if the nodes do not have a job. which is empty, or a space and a quoted name.
func (t *tool) noJob(ctx context.Context, c *redlock.Client, which string) error {
	trouble := nodeTrouble(c.Nodes(ctx), time.Now())
	if trouble == "" {
		return errors.New("found no job" + which + t.under())
	}
	return fmt.Errorf("%s\nfound no job%s%s", trouble, which, t.under())
}

// nodeTrouble says why the nodes may lack jobs or ticks, or returns "".
func nodeTrouble(nodes []redlock.NodeStatus, now time.Time) string {
	if text := missingVotes(nodes); text != "" {
		return text + "\na restarted or flushed node lists a job only after a replica announces the job again"
	}
	var young int
	var newest time.Time
	for _, n := range nodes {
		if n.Err == nil && now.Sub(n.VotesFrom) < jobRetention {
			young++
			if n.VotesFrom.After(newest) {
				newest = n.VotesFrom
			}
		}
	}
	if young <= len(nodes)/2 {
		return ""
	}
	return fmt.Sprintf("%d of %d nodes are new, restarted or flushed (voting since %s UTC), so"+
		" earlier jobs and ticks may be lost", young, len(nodes), shownTime(newest.Truncate(time.Second)))
}

// missingVotes returns a line for each node that does not vote, if that leaves no majority.
func missingVotes(nodes []redlock.NodeStatus) string {
	var reasons []string
	for _, n := range nodes {
		if n.Err != nil {
			reasons = append(reasons, "  "+printable(n.Node)+": "+printable(reason(n.Err)))
		}
	}
	voting, need := len(nodes)-len(reasons), len(nodes)/2+1
	if voting >= need {
		return ""
	}
	return fmt.Sprintf("%d of %d nodes vote, %d needed, so no lock is granted and no tick runs:\n%s",
		voting, len(nodes), need, strings.Join(reasons, "\n"))
}

// warnOfVotes adds a note for people if the nodes answer, but too few of them vote.
func (t *tool) warnOfVotes(ctx context.Context, c *redlock.Client) {
	if t.json {
		return
	}
	if text := missingVotes(c.Nodes(ctx)); text != "" {
		t.out.text("\n%s\n", text)
	}
}

// jobHint points to the run of the job that has the same name as a lock, or returns "" if there is
// no such job. If the nodes cannot be read, there is no hint either.
func jobHint(ctx context.Context, c *redlock.Client, name string) string {
	if strings.HasPrefix(name, bridge.RunLock) {
		return ""
	}
	command := "quorumlock inspect " + printable(bridge.RunLock+name)
	if strings.ContainsAny(name, " '\"$&;|<>()*?") {
		command = "quorumlock inspect " + strconv.Quote(bridge.RunLock+name)
	}
	if run, err := look(ctx, c, bridge.RunLock+name); err == nil && run.Holder != "" {
		return fmt.Sprintf("The job of this name is running on %s. Its runs hold another lock: %s",
			printable(run.Holder), command)
	}
	h, err := readJob(ctx, c, name, 1)
	switch {
	case err != nil, h.Schedule == "" && len(h.Ticks) == 0:
		return ""
	case len(h.Ticks) == 0:
		return "A job has this name. Without OverlapAllow its runs hold another lock: " + command
	}
	return fmt.Sprintf("A job has this name (last tick %s UTC: %s). Without OverlapAllow its runs hold"+
		" another lock: %s", shownTime(h.Ticks[0].At), printable(h.Ticks[0].String()), command)
}

// nextLine returns text as a further line of a message; "" stays "".
func nextLine(text string) string {
	if text == "" {
		return ""
	}
	return "\n" + text
}
