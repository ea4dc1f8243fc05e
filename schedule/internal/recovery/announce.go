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
// A write on every refresh would grow the append-only file of an idle service. Remove leaves the
// schedule, because one replica cannot know that the others remove the job too. If replicas
// disagree and then all stop within a minute, that outage can go unreported.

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

// announce is like Announce. sent is that of JobStore.Announce, or nil if nothing is sent: the job
// is removed, or its watchers refresh it.
func (j *Job) announce(mode announceMode) (sent <-chan struct{}) {
	refresh := mode == writeIfChanged
	stopped := j.Row != nil && j.Row.Stopped.Load() && !refresh && j.current.Load() == j
	if j.Host.Removed() && !stopped || j.isFinishedRow() || refresh && !j.rank.Watches() {
		return nil
	}
	w := quorum.Announcement{Refresh: refresh, OnConflict: j.announced.noteConflict, OnWatch: j.Watch,
		Announcer: script.Announcer{Replica: j.access.Identity, Age: j.announced.age()}}
	if j.Row != nil {
		w.Announcer.CountsAfter = j.Row.Since.UnixMilli() - 1
		w.Announcer.Stopped = stopped
		if !j.Row.Edited { // no replica may have been up when the row stopped
			w.Announcer.Absent = j.Row.Unseen.UnixMilli()
		}
	}
	if j.policy.attempts > 1 { // see decideAttempt
		w.Started = j.Scanner.startMs
	}
	return j.Ticks.Recorder.Announce(w)
}
