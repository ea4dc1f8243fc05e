package recovery

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// The nodes store the schedule of each job, and the time at which they got that schedule. A replica
// that starts checks for missed ticks from that time on. So after a deploy or a rollback, the
// stored schedule must be the schedule of the replicas that remain. The schedule must also be
// stored again after a node has lost its data.
//
// The watchers of a job therefore refresh its stored schedule about twice a minute. A refresh
// writes only to the nodes that lack this schedule. If every refresh wrote, the nodes' append-only
// files would grow even while the service is idle.
//
// While replicas have different schedules for a job, they keep replacing each other's schedule, and
// each replacement resets the stored time. So a stored schedule never covers a time at which no
// replica had that schedule. If replicas disagree and then all stop within a minute, the ticks that
// they miss can go unreported.
//
// Removing a job does not delete its stored schedule, because one replica cannot know whether the
// other replicas remove the job too.

const (
	// minRefreshInterval is the shortest time between two refreshes. The longest is twice that.
	minRefreshInterval = 20 * time.Second
	// minRenewInterval and maxRenewInterval bound the time between two full announcements. Unlike a
	// refresh, a full announcement always writes, which keeps the keys of an idle job from
	// expiring. It is sent in place of the next refresh, and so can be a little late. Including
	// that delay, two full announcements are at most 90 minutes apart.
	minRenewInterval = 30 * time.Minute
	maxRenewInterval = 88 * time.Minute
	// Jobs are announced in batches with a pause in between, so that a tick that becomes due does
	// not wait behind thousands of announcements. At this size, an idle replica with 1,000 jobs
	// still sends each node less than one message a second.
	announceBatchSize = 128
	announcePause     = 10 * time.Millisecond
)

// An announceMode says when a node writes the schedule that it is sent.
type announceMode int

const (
	writeAlways    announceMode = iota // a full announcement
	writeIfChanged                     // a refresh
)

// An Announcer keeps the stored schedules of a replica's jobs current. Only one goroutine at a time
// may use it. The zero value is ready.
type Announcer struct {
	refreshAt, renewAt time.Time
}

// Run calls AnnounceIfDue until ctx ends.
func (a *Announcer) Run(ctx context.Context, jobs func() []*Job) {
	a.AnnounceIfDue(ctx, jobs)
	for clock.Sleep(ctx, time.Until(a.refreshAt)) {
		a.AnnounceIfDue(ctx, jobs)
	}
}

// AnnounceIfDue announces or refreshes the jobs, unless it has done so recently. The intervals are
// random, so that replicas do not write at the same moment.
func (a *Announcer) AnnounceIfDue(ctx context.Context, jobs func() []*Job) {
	now := time.Now()
	if now.Before(a.refreshAt) {
		return
	}
	mode := writeIfChanged
	if !now.Before(a.renewAt) {
		mode = writeAlways
		a.renewAt = now.Add(minRenewInterval + rand.N(maxRenewInterval-minRenewInterval))
	}
	announceAll(ctx, jobs(), mode)
	a.refreshAt = time.Now().Add(minRefreshInterval + rand.N(minRefreshInterval))
}

// AnnounceNow announces jobs that the nodes may not know yet. It blocks like announceAll.
func AnnounceNow(ctx context.Context, jobs []*Job) { announceAll(ctx, jobs, writeAlways) }

// announceAll announces all jobs in batches, and stops early if ctx ends. After each batch, it
// waits until the nodes have handled that batch. Otherwise the batches would queue up on a slow
// node, and claims would time out behind them.
func announceAll(ctx context.Context, jobs []*Job, mode announceMode) {
	for batch := range slices.Chunk(jobs, announceBatchSize) {
		var last <-chan struct{}
		for _, j := range batch {
			last = cmp.Or(j.announce(mode), last)
		}
		if last != nil {
			select {
			case <-last:
			case <-ctx.Done():
			}
		}
		if !clock.Sleep(ctx, announcePause) {
			return
		}
	}
}

// Announce sends the job's schedule to the nodes. It does not block.
func (j *Job) Announce() { j.announce(writeAlways) }

// announce sends the job's schedule to the nodes, and does not block. The returned channel is
// closed once a majority has the write, or all nodes have answered or timed out. The channel is nil
// if nothing is sent.
func (j *Job) announce(mode announceMode) (sent <-chan struct{}) {
	refresh := mode == writeIfChanged
	// A refresh never marks a row as stopped (deleted or invalid), because a refresh can be out of
	// date. Suppose that a row is deleted at 00:40. It is restored at 00:45, and another replica
	// announces it. This replica may still be refreshing an older list of jobs, which has the
	// deleted row. If that refresh marked the row as stopped, the mark would stay until the row's
	// next announcement. If all replicas stopped before then, an edit at 01:10 would not inherit
	// the missed tick of 01:00.
	stopped := !refresh && j.isStoppedRow()
	switch {
	case j.Host.Removed() && !stopped, j.isFinishedRow():
		return nil
	case refresh && !j.rank.Watches(): // the watchers refresh it
		return nil
	}
	w := jobstore.Announcement{Refresh: refresh, OnConflict: j.announced.noteConflict,
		OnWatch:   j.Watch,
		Announcer: jobscript.Announcer{Replica: j.access.Identity, Age: j.announced.age()}}
	if j.Row != nil {
		w.Announcer.CountsAfter = j.Row.Since.UnixMilli() - 1
		w.Announcer.Stopped = stopped
		// Send the time at which this replica last saw the table without the row. Suppose that a
		// row is deleted and later restored with another schedule, and that no replica has
		// announced the deletion. Without the field Absent, the new schedule would inherit ticks
		// from the time when the row did not exist. After an edit, Unseen shows no absence: the
		// table still had the row's earlier version then.
		if !j.Row.Edited {
			w.Announcer.Absent = j.Row.Unseen.UnixMilli()
		}
	}
	if j.policy.attempts > 1 { // see decideAttempt
		w.Started = j.Scanner.startMs
	}
	return j.Ticks.Recorder.Announce(w)
}

// isStoppedRow reports whether the job's row is deleted or invalid, and this replica has no newer
// Job for the row.
//
// Suppose that a row is deleted at 00:40, and restored at 00:45, while the old Job's announcement
// of the deletion is still queued. If that announcement were sent, the nodes would mark the
// restored row as stopped until its next announcement. A stopped row leaves no ticks to inherit. So
// if all replicas stopped before then, an edit at 01:10 would not inherit the missed tick of 01:00.
func (j *Job) isStoppedRow() bool {
	return j.Row != nil && j.Row.Stopped.Load() && j.current.Load() == j
}
