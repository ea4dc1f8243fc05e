package control

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
)

const (
	// PollInterval is the longest time between two syncs.
	PollInterval = 10 * time.Second
	// minSyncInterval is the shortest time between two syncs. It limits the cost of a burst of
	// changes.
	minSyncInterval = 50 * time.Millisecond
	// inMemoryPollInterval replaces PollInterval on in-memory nodes that have no records, so that
	// tests can skip years of virtual time.
	inMemoryPollInterval = time.Hour
)

// unknownStamp differs from the stamp of every node that answers.
const unknownStamp = -1

// records holds control records by key.
type records = map[jobscript.ControlKey]jobscript.Control

// A Host is the Scheduler or Locker that owns a Follower.
type Host struct {
	// HasJob reports whether this replica has a job.
	HasJob func(ctx context.Context, job string) bool
	// Serve gets the records of Trigger, Rerun, Cancel, DropCatchUp and Refresh after each sync, and
	// must not block. A record is not passed again once Serve has returned true.
	Serve func(jobscript.Control) (taken bool)
}

// A Follower keeps this replica's copy of the control records, and writes them back to nodes that
// lack them. Its methods may be called concurrently.
type Follower struct {
	access backend.Access
	log    *slog.Logger
	syncs  repeater

	// Only syncs use these fields.
	stamps   []int64   // by node: its stamp when it last had every record of the copy
	syncedAt time.Time // when a majority last answered, by the nodes' clocks; zero if never
	evicted  int64     // the last eviction of records that a sync has seen, in ms
	taken    records   // the requests that the Scheduler has taken
	jobList  jobListCopier
	lastRead []jobscript.Controls // by node: its records when it last answered a read

	mu      sync.Mutex // guards the fields below
	records records    // replaced, never modified
	runs    map[*run]struct{}
}

// NewFollower returns a Follower with an empty copy.
func NewFollower(access backend.Access, log *slog.Logger) *Follower {
	return &Follower{access: access, log: log, stamps: make([]int64, access.Nodes.Len()),
		lastRead: make([]jobscript.Controls, access.Nodes.Len()), runs: make(map[*run]struct{})}
}

// Start syncs in the background until stop is called or the client is closed. Call it once. stop
// cancels the sync in progress and waits for it.
func (f *Follower) Start(host Host) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	f.syncs.start(func() time.Duration { return f.follow(ctx, host) })
	unwatch := f.access.Store.WatchControls(f.SyncSoon)
	return func() {
		unwatch()
		f.syncs.stop()
		cancel()
		f.syncs.calls.Wait()
	}
}

// SyncSoon brings the next sync forward. It does not block.
func (f *Follower) SyncSoon() { f.syncs.soon() }

// follow syncs once, acts on the records, and returns the time until the next sync.
func (f *Follower) follow(ctx context.Context, host Host) time.Duration {
	if notify.IsClosed(f.access.Done) {
		f.syncs.stop()
		return 0
	}
	answered := f.sync(ctx)
	all := f.all()
	f.offerRequests(all, host.Serve)
	if !answered {
		return PollInterval
	}
	f.answerQuestions(ctx, all, host)
	_, hasSource := all[jobscript.SourceKey]
	noActions := len(all) == 0 || (len(all) == 1 && hasSource)
	if noActions && !f.access.Nodes.HasConnections() {
		return inMemoryPollInterval
	}
	return PollInterval
}

// sync updates the copy from the nodes and repairs them. It reports whether a majority answered.
// It blocks until the nodes have answered or timed out, or until ctx ends. Failures are not logged:
// the next sync retries, and the client reports unhealthy nodes.
func (f *Follower) sync(ctx context.Context) bool {
	nodes, errs, err := f.access.Store.PollControls(ctx)
	if f.access.ReadError("", "", errs, err) != nil {
		return false
	}
	now, known := nodes.Now(), f.all()
	// After this long, a Resume may have been written and have expired without this replica.
	outdated := len(known) > 0 && now.Sub(f.syncedAt) > jobcommand.ControlTTL
	if outdated {
		known = nil
	}
	if !outdated && !f.stampsChanged(nodes) {
		f.replace(withoutExpired(known, now.UnixMilli()))
	} else if !f.readAndRepair(ctx, known) {
		return false
	}
	f.syncedAt = now
	f.jobList.copyTo(ctx, f.access.Store, nodes) // after the repair, which brings forget records
	return true
}

// stampsChanged reports whether a node that answered may differ from the copy.
func (f *Follower) stampsChanged(nodes ledger.Controls) bool {
	for i, stamp := range nodes.Stamps() {
		if nodes[i] != nil && stamp != f.stamps[i] {
			return true
		}
	}
	return false
}

// readAndRepair reads all records, makes the newest version of each the new copy, and writes back
// what a node lacks. It reports whether a majority answered the read.
func (f *Follower) readAndRepair(ctx context.Context, known records) bool {
	nodes, errs, err := f.access.Store.RereadControls(ctx, f.lastRead)
	if f.access.ReadError("", "", errs, err) != nil {
		return false
	}
	// The nodes may have evicted the Resume of a pause that is still in the copy.
	if evicted := nodes.Evicted(); evicted > f.evicted {
		f.evicted = evicted
		known = nil
	}
	all, lacking := nodes.Merge(known)
	previous := f.all()
	f.replace(all)
	f.logChanges(previous, all)
	f.stamps = nodes.Stamps()
	if len(lacking) > 0 {
		f.stamps = slices.Repeat([]int64{unknownStamp}, len(nodes)) // the next sync checks again
		f.access.Store.RepairControls(ctx, lacking)
	}
	return true
}

// withoutExpired returns the records that have not expired at now, in Unix milliseconds.
func withoutExpired(all records, now int64) records {
	live := make(records, len(all))
	for key, record := range all {
		if !record.Expired(now) {
			live[key] = record
		}
	}
	return live
}

// all returns the copy. The caller must not modify it.
func (f *Follower) all() records {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.records
}

// replace stores a new copy, and cancels the runs that it covers.
func (f *Follower) replace(all records) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.records = all
	for r := range f.runs {
		r.cancelIfCovered(all)
	}
}

// logChanges logs the pauses, resumes, drops and cancels that are new in all. The first sync logs
// only the pauses in force, because the other records may be weeks old.
func (f *Follower) logChanges(known, all records) {
	first := f.syncedAt.IsZero()
	for key, record := range all {
		if record == known[key] {
			continue
		}
		attrs := []any{"job", safetext.Text(key.Job), "by", safetext.Text(record.By)}
		switch {
		case key.Kind == jobscript.ControlPause && record.Pause().InForce():
			f.log.Info("schedule: job paused", append(attrs, "reason", safetext.Text(record.Reason),
				"since", time.UnixMilli(record.Since).UTC())...)
		case first:
		case key.Kind == jobscript.ControlPause && endsPause(record, known[key]):
			f.log.Info("schedule: job resumed", attrs...)
		case key.Kind == jobscript.ControlDrop:
			f.log.Info("schedule: drop of the waiting catch-up runs requested", attrs...)
		case key.Kind == jobscript.ControlCancel:
			f.log.Info("schedule: cancel requested", append(attrs, "token", uint64(record.Version))...)
		}
	}
}

// endsPause reports whether a record that Resume wrote has ended a pause since the previous record.
// Resume also writes if the job is not paused.
func endsPause(record, previous jobscript.Control) bool {
	return previous.Pause().InForce() || record.Until > previous.Until
}

// offerRequests passes the requests to serve that it has not taken yet.
func (f *Follower) offerRequests(all records, serve func(jobscript.Control) bool) {
	taken := make(records)
	for key, record := range all {
		isRequest := key.Kind == jobscript.ControlRun || key.Kind == jobscript.ControlRerun ||
			key.Kind == jobscript.ControlCancel || key.Kind == jobscript.ControlRefresh
		if !isRequest && key.Kind != jobscript.ControlDrop {
			continue
		}
		if f.taken[key] == record || serve(record) {
			taken[key] = record
		}
	}
	f.taken = taken
}

// Pause returns the newer of a job's pause in the copy and the pause that the caller has read from
// the nodes. A nil Follower has no copy.
func (f *Follower) Pause(job string, read jobscript.Pause) jobscript.Pause {
	if f == nil {
		return read
	}
	own := f.all()[jobscript.ControlKey{Kind: jobscript.ControlPause, Job: job}].Pause()
	if read.Version > own.Version {
		f.SyncSoon() // the announcement of the change was lost, or is not allowed by the ACL
	}
	return own.Newer(read)
}

// DroppedBefore returns the time, in ms, before which a job's missed ticks must not be caught up.
// It uses the copy and the drop record that the caller has read. A nil Follower has no copy.
func (f *Follower) DroppedBefore(job string, read jobscript.Control) int64 {
	if f == nil {
		return read.Until
	}
	return max(read.Until, f.all()[jobscript.ControlKey{Kind: jobscript.ControlDrop, Job: job}].Until)
}
