package schedule

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// The nodes store the schedule of each job, and since when they have had it. A replica that starts
// checks for missed ticks from that time on. So the stored schedule has to follow the replicas that
// remain after a deploy or a rollback, and has to come back after a node has lost its data.
//
// Each replica therefore refreshes its jobs about twice a minute. A refresh writes only where the
// schedule differs. While replicas disagree, the stored schedule alternates and its time restarts,
// so it never covers a time at which no replica had it (ADR 0026).

const (
	// leastRefresh is the shortest pause between two refreshes. The longest is twice that.
	leastRefresh = 20 * time.Second
	// leastRenewal and mostRenewal bound the time between two full announcements, which keep a job
	// without ticks from expiring. With one more refresh pause it stays within 90 minutes.
	leastRenewal = 30 * time.Minute
	mostRenewal  = 88 * time.Minute
	// announcedAtOnce is how many jobs are announced together, and announcePause the pause before the
	// next ones, so that ticks that are due meanwhile need not wait behind thousands.
	announcedAtOnce = 64
	announcePause   = 10 * time.Millisecond
)

// refreshPause is random, so that replicas do not refresh at the same moment.
func refreshPause() time.Duration { return leastRefresh + rand.N(leastRefresh) }

// keepAnnounced announces all jobs when the Scheduler has started, and then keeps their stored
// schedules current. It ends with Shutdown.
func (s *Scheduler) keepAnnounced() {
	select {
	case <-s.started: // jobs that are added from then on are announced by Add
	case <-s.claims.Done():
		return
	}
	var renewAt time.Time
	for {
		refresh := time.Now().Before(renewAt)
		if !refresh {
			renewAt = time.Now().Add(leastRenewal + rand.N(mostRenewal-leastRenewal))
		}
		announceAll(s.claims, s.all(), refresh)
		if !pause(s.claims, refreshPause()) {
			return
		}
	}
}

// announceAll announces jobs a few at a time, until ctx ends. refresh is as in quorum.Note.
func announceAll(ctx context.Context, jobs []*job, refresh bool) {
	for part := range slices.Chunk(jobs, announcedAtOnce) {
		for _, j := range part {
			j.announce(refresh)
		}
		if !pause(ctx, announcePause) {
			return
		}
	}
}

// announce sends the job's schedule to the nodes. It does not block.
func (j *job) announce(refresh bool) {
	if j.record == nil || j.removed.Load() {
		return
	}
	note := quorum.Note{Job: j.name, Plan: j.record.plan, Refresh: refresh}
	if j.claimer.attempts > 1 {
		note.Started = j.scheduler.startedAt
	}
	j.record.access.Engine.Note(note)
}
