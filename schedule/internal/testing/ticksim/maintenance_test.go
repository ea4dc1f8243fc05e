package ticksim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// maintenance is the state of three exactly-once rows that an operator changes. Each has its own
// kinds of events, so that one event cannot excuse the gap of another. The database's mutex guards
// the fields, and only runFaults changes them.
type maintenance struct {
	// "edited" is edited, disabled, enabled, skipped and backfilled.
	every    time.Duration
	since    time.Time
	disabled bool
	enabled  time.Time                   // when it was last disabled or enabled
	replaced map[time.Duration]time.Time // when it last had each interval

	plainSince time.Time   // since when "switched" lacks the option, or zero
	renames    []time.Time // the first tick of each name of "renamed"
}

// maintainedRows returns those rows. The caller holds the database's mutex.
func (c connection) maintainedRows() (rows []schedule.Job) {
	db := c.database
	row := func(name string, since, stop time.Time, opts ...schedule.JobOption) schedule.Job {
		return schedule.Job{Name: name, When: gocron.DurationJob(time.Minute), Run: c.work,
			Since: since, Options: append(opts, schedule.WithStopAt(stop))}
	}
	once, spread := schedule.WithExactlyOnce(), schedule.WithSpread(db.spread)
	if !db.disabled {
		rows = append(rows, row("edited", db.since, db.end(), once, spread))
		rows[0].When = gocron.DurationJob(db.every)
	}
	for i, first := range db.renames {
		stop := db.end()
		if i+1 < len(db.renames) {
			stop = db.renames[i+1]
		}
		rows = append(rows, row(fmt.Sprint("renamed:", i), first.Add(-time.Minute), stop, once, spread,
			schedule.WithStartAt(first)))
	}
	if db.plainSince.IsZero() {
		return append(rows, row("switched", db.start, db.end(), once))
	}
	plain := row("switched", db.start, db.end())
	plain.Run = func(context.Context, schedule.Tick) error { return nil }
	return append(rows, plain)
}

// maintain makes one change.
func (db *database) maintain() {
	if db.rand.IntN(5) == 0 {
		db.skip()
		return
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	pick(db.rand, db.edit, db.toggleRow, db.toggleOption, db.rename, db.backfill)()
}

// endMaintenance leaves all rows enabled, with the option.
func (db *database) endMaintenance() {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.disabled {
		db.toggleRow()
	}
	if !db.plainSince.IsZero() {
		db.toggleOption()
	}
}

func (db *database) edit() {
	db.event("edits of a row")
	db.since = time.Now()
	db.replaced[db.every] = db.since
	db.every = pick(db.rand, 30*time.Second, time.Minute, 90*time.Second)
	// A replica may see only the last of several changes. It then finds a row that is enabled again,
	// or a new Since with the same times. A failover can undo the commits of the last minute.
	c, _ := db.store.Load().Get("edited")
	if done := c.Done.Add(-time.Minute); db.enabled.After(done) || db.replaced[db.every].After(done) {
		db.periods.allow("edited", db.since, db.since)
	}
}

func (db *database) toggleRow() {
	db.event("times when a row was disabled or enabled")
	db.disabled, db.since = !db.disabled, time.Now()
	db.enabled = db.since
	db.periods.allow("edited", db.since, db.since)
}

func (db *database) toggleOption() {
	db.event("times when the option was switched")
	if db.plainSince.IsZero() {
		db.plainSince = time.Now()
		return
	}
	db.periods.allow("switched", db.plainSince.Add(-time.Minute), time.Now())
	// Ticks that were still owed count as run too, if the nodes have forgotten them.
	if c, ok := db.store.Load().Get("switched"); ok {
		db.periods.allow("switched", c.Next, db.plainSince)
	}
	db.plainSince = time.Time{}
}

func (db *database) rename() {
	first := time.Now().Add(2 * time.Minute).Truncate(time.Minute)
	if first.After(db.renames[len(db.renames)-1]) && first.Before(db.end()) {
		db.event("renames")
		db.renames = append(db.renames, first)
	}
}

// backfill deletes the last results, and lowers the checkpoint and Since.
func (db *database) backfill() {
	ticks := db.commits["edited"]
	if len(ticks) == 0 {
		return
	}
	db.event("backfills")
	kept := max(len(ticks)-db.rand.IntN(5), 1)
	done := ticks[kept-1].At
	db.store.Load().Set("edited", schedule.Checkpoint{Done: done, Next: done})
	db.commits["edited"], db.since = ticks[:kept], db.start
}

func (db *database) skip() {
	p := db.checker.liveProcess()
	if p == nil {
		return
	}
	for _, j := range p.sched.Jobs() {
		if j.Name == "edited" && !j.Owed.IsZero() {
			db.event("calls of Skip")
			through := pick(db.rand, j.Owed, time.Now().Add(-time.Second))
			db.periods.allow(j.Name, j.Owed, through)
			_ = p.sched.Skip(context.Background(), j.Name, through)
		}
	}
}

// failOver replaces the database with a standby that lacks its last commits.
func (db *database) failOver() {
	primary, standby := db.store.Load(), checkpointtest.New()
	db.mu.Lock()
	for job := range db.loaded {
		if c, ok := primary.Get(job); ok {
			standby.Set(job, c)
		}
	}
	commits := maps.Clone(db.commits)
	db.mu.Unlock()
	db.pause(between(db.rand, time.Second, time.Minute))
	db.mu.Lock()
	defer db.mu.Unlock()
	for job := range db.commits {
		if _, ok := standby.Get(job); !ok && !strings.HasPrefix(job, "remind:") {
			return // to a recurring job, this would be the deletion of its checkpoint
		}
	}
	db.event("failovers that lost commits")
	primary.Fail(errConnection)
	db.store.Store(standby)
	db.commits = commits
}

// periodViolations checks the three rows. The caller holds the database's mutex.
func (db *database) periodViolations() []string {
	whole := func(every time.Duration) period {
		return period{db.start, spec.LastOnGrid(db.end().Add(-1), every)}
	}
	edited := whole(db.every)
	if db.since.After(edited.through) {
		edited.through = db.start // no later period ends the last gap
	}
	var renamed []schedule.Tick
	for i := range db.renames {
		renamed = append(renamed, db.commits[fmt.Sprint("renamed:", i)]...)
	}
	return slices.Concat(db.periods.falseAlarms(),
		db.periods.violations("edited", db.commits["edited"], edited),
		db.periods.violations("switched", db.commits["switched"], whole(time.Minute)),
		db.periods.violations("renamed", renamed, whole(time.Minute)))
}
