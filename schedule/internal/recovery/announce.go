package recovery

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// The nodes store the schedule of each job, and since when they have had it. A replica that starts
// checks for missed ticks from that time on. So after a deploy or a rollback, the stored schedule
// must be that of the remaining replicas. It must also be stored again after a node has lost its
// data.
//
// The watchers of a job therefore refresh its stored schedule about twice a minute. A refresh
// writes only to the nodes that lack this schedule. While replicas disagree, they keep replacing
// each other's schedule, and each replacement resets the stored time. So a stored schedule never
// covers a time at which no replica had it.
//
// If every refresh wrote, the append-only file of an idle service would grow. Remove leaves the
// stored schedule, because one replica cannot know that the others remove the job too. If replicas
// disagree and then all stop within a minute, that outage can go unreported.

const (
	// minRefreshInterval is the shortest time between two refreshes. The longest is twice that.
	minRefreshInterval = 20 * time.Second
	// minRenewInterval and maxRenewInterval bound the time between two full announcements, which
	// keep the keys of an idle job from expiring. A full announcement also waits for the time of
	// the next refresh. Even so, two of them are at most 90 minutes apart.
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

// announceAll announces all jobs in batches. After each batch, it waits until the nodes have
// handled that batch. Otherwise the batches would queue up on a slow node, and claims would time
// out behind them. It stops early if ctx ends.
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

// announce is like Announce. It returns the channel of JobStore.Announce, or nil if it sends
// nothing.
func (j *Job) announce(mode announceMode) (sent <-chan struct{}) {
	refresh := mode == writeIfChanged
	// Only a full announcement says that a row has stopped, because a refresh can be out of date.
	// Suppose that a row is deleted at 00:40, and that another replica announces its return at
	// 00:45. This replica's round of refreshes may still list the deleted row after that.
	stopped := !refresh && j.isStoppedRow()
	switch {
	case j.Host.Removed() && !stopped, j.isFinishedRow():
		return nil
	case refresh && !j.rank.Watches(): // the watchers refresh it
		return nil
	}
	w := quorum.Announcement{Refresh: refresh, OnConflict: j.announced.noteConflict, OnWatch: j.Watch,
		Announcer: script.Announcer{Replica: j.access.Identity, Age: j.announced.age()}}
	if j.Row != nil {
		w.Announcer.CountsAfter = j.Row.Since.UnixMilli() - 1
		w.Announcer.Stopped = stopped
		// A row may have been deleted and restored while no replica was up to announce the
		// deletion. Absent gives the nodes the last time at which this replica saw the table
		// without the row. The new schedule then inherits no tick from the time when the row was
		// absent.
		if !j.Row.Edited {
			w.Announcer.Absent = j.Row.Unseen.UnixMilli()
		}
	}
	if j.policy.attempts > 1 { // see decideAttempt
		w.Started = j.Scanner.startMs
	}
	return j.Ticks.Recorder.Announce(w)
}

// isStoppedRow reports whether the job's row is deleted or invalid, and has not returned on this
// replica. Suppose that the row returns at 00:45, while the announcement that it has stopped is
// still queued. If that announcement were sent, an edit at 01:10 would not inherit the missed tick
// of 01:00.
func (j *Job) isStoppedRow() bool {
	return j.Row != nil && j.Row.Stopped.Load() && j.current.Load() == j
}
