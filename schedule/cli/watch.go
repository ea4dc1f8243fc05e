package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// A snapshot is the status of a lock at one moment.
type snapshot struct {
	at     time.Time
	status redlock.Status
	err    error

	election   *election // of the same name; nil unless there is one, and the lock is free
	isElection bool      // stays true if the nodes fail or lose their data
}

// readSnapshot reads a lock, and the election of its name. before is nil for the first read.
func readSnapshot(ctx context.Context, c *redlock.Client, name string, before *snapshot) *snapshot {
	s := &snapshot{isElection: before != nil && before.isElection}
	s.status, s.err = inspectLock(ctx, c, name)
	s.at = time.Now()
	if !s.isFree() {
		return s
	}
	if e := readElection(ctx, c, name); s.isElection || e.Exists() {
		s.isElection = true
		s.election = &e
	}
	return s
}

func (s *snapshot) isFree() bool { return s.err == nil && s.status.Holder == "" }

// leader describes the leader, or returns "" without an election.
func (s *snapshot) leader() string {
	if s.election == nil {
		return ""
	}
	return s.election.describeLeader()
}

// describe leaves out an unused lock beside an election, as inspect does.
func (s *snapshot) describe() string {
	switch {
	case s.election == nil:
		return describe(s.status, s.err)
	case isUsed(s.status):
		return describe(s.status, s.err) + "; " + s.election.describe()
	}
	return s.election.describe()
}

// renewalThreshold is how much the remaining time must grow between two snapshots to count as a
// renewal. The time between the snapshots is ignored, because it varies on a busy machine and could
// look like a renewal.
const renewalThreshold = 50 * time.Millisecond

// event names what has changed since an earlier snapshot, or returns "" if there is nothing to
// print.
func (s *snapshot) event(before *snapshot) string {
	switch {
	case s.err != nil && before != nil && before.err != nil:
		return ""
	case s.err != nil:
		return "no quorum"
	case before == nil || before.err != nil:
		return "is"
	case s.status.Holder != before.status.Holder && s.status.Holder == "":
		return "free"
	case s.status.Holder != before.status.Holder,
		s.status.Holder != "" && s.status.Token != before.status.Token:
		return "taken"
	case s.status.Votes != before.status.Votes:
		return "votes"
	case s.status.Holder != "" && s.status.Remaining-before.status.Remaining > renewalThreshold:
		return "renewed"
	case s.election != nil && s.leader() != before.leader():
		return "leader"
	}
	return ""
}

// watch prints a line for each change until ctx ends or -for has elapsed. The first poll may take
// longer than -for, so that slow nodes cause no empty output.
func (t *tool) watch(ctx context.Context, c *redlock.Client) error {
	first := ctx
	if t.duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.duration)
		defer cancel()
	}
	ticker := time.NewTicker(t.interval)
	defer ticker.Stop()
	for before := (*snapshot)(nil); ; {
		poll := ctx
		if before == nil {
			poll = first
		}
		now := readSnapshot(poll, c, t.args[0], before)
		switch {
		case poll.Err() != nil:
			return nil
		case status(now.err) == exitUsage:
			return now.err
		}
		if event := now.event(before); event != "" {
			t.show(now, event)
		}
		if before == nil && now.isFree() {
			t.showOtherLocks(poll, c, now)
		}
		if t.out.err != nil {
			return nil // run reports it
		}
		before = now
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// showOtherLocks points to the locks of an election and a job that have the name of a free lock.
func (t *tool) showOtherLocks(ctx context.Context, c *redlock.Client, s *snapshot) {
	if s.election != nil {
		t.out.text("To see each renewal of its lease: %s\n", t.suggest("watch", s.election.Lease.Name))
	}
	if hint := t.jobHint(ctx, c, s.status.Name); hint != "" {
		t.out.text("%s\n", hint)
	}
}

// show prints one change.
func (t *tool) show(s *snapshot, event string) {
	at := jsonTime(s.at)
	line := statusLineOf(s.status, s.err)
	line.Time = at
	line.Event = event
	if s.election != nil {
		line.Election = s.election.line()
	}
	t.out.object(line)
	t.out.text("%s  %-9s  %s\n", at, event, s.describe())
	if s.err != nil {
		t.out.text("%s  %-9s  %s\n", at, "", printable(fmt.Sprint(s.err)))
	}
}
