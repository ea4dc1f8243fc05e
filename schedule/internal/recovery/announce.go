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
// checks for missed ticks from that time on. So the stored schedule must follow the replicas that
// remain after a deploy or a rollback, and must come back after a node has lost its data.
//
// The watchers of a job therefore refresh it about twice a minute. A refresh writes only where the
// schedule differs. While replicas disagree, the stored schedule alternates and its time restarts,
// so it never covers a time at which no replica had that schedule.
//
// A refresh does not always write, because that would grow the append-only file of an idle service.
// Remove leaves the stored schedule, because one replica cannot know that the others remove the job
// too. If replicas disagree and then all stop within a minute, that outage can go unreported.

const (
	// minRefreshInterval is the shortest time between two refreshes. The longest is twice that.
	minRefreshInterval = 20 * time.Second
	// minRenewInterval and maxRenewInterval bound the time between two full announcements, which
	// keep an idle job from expiring. Including one refresh interval, it stays within 90 minutes.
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

// announceAll announces all jobs, a batch at a time. It waits until the nodes have
// handled each batch, or claims would time out behind the batches on a slow node. It stops early if
// ctx ends.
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
	// A round of refreshes can still list a row that was deleted at 00:40, after another replica has
	// announced its return at 00:45. So only a full announcement says that a row has stopped.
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
		// A row may have been deleted while no replica was up to announce that. The nodes then learn
		// of the absence here, so that the new schedule inherits no tick from the gap.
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
// replica. Suppose that the row returns at 00:45, while its stop is still queued. If the stop were
// sent, an edit at 01:10 would not inherit the missed tick of 01:00.
func (j *Job) isStoppedRow() bool {
	return j.Row != nil && j.Row.Stopped.Load() && j.current.Load() == j
}
