package recovery

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

const (
	// minPassInterval and MaxPassInterval bound the time between two passes over all jobs.
	minPassInterval = 250 * time.Millisecond
	MaxPassInterval = 10 * time.Second
	// firstScanSpread is the period over which the first scans of all jobs are spread.
	firstScanSpread = 5 * time.Second
	// BatchSize is how many jobs are read from the nodes together.
	BatchSize = 64
	// maxConcurrentScans is how many jobs of a batch are scanned concurrently.
	maxConcurrentScans = 8
)

// Config configures a Scanner.
type Config struct {
	Access backend.Access
	Clock  *backend.NodeClock // follows the nodes' clocks

	// Logger is for conflicts of schedules, removed ticks, and clocks that were set back.
	Logger *slog.Logger

	// Slots limits the catch-up runs and further attempts. It may be nil if each job that can have
	// such runs has a Gate.
	Slots *slots.Pool

	// OnWake, if not nil, is called by Wake, for an owner that calls Pass. It must not block.
	OnWake func()
}

// A Scanner scans the jobs of one Scheduler or Locker for missed and lost ticks, and keeps their
// stored schedules current. Only one goroutine at a time may call Run or Pass.
type Scanner struct {
	config Config
	wake   chan struct{} // interrupts the wait in Run; capacity 1
	queued map[*Job]bool // the jobs that keep a slot, or wait for one, between two passes

	agenda    agenda
	memories  memories
	conflicts conflictLog
	setbacks  setbackLog

	// Set by SetStart.
	start   clock.Reading
	startMs int64 // start by the nodes' clocks, in Unix milliseconds
}

// NewScanner returns a Scanner. It starts no goroutine.
func NewScanner(config Config) *Scanner {
	return &Scanner{config: config, wake: make(chan struct{}, 1),
		queued:    make(map[*Job]bool),
		setbacks:  setbackLog{logger: config.Logger},
		conflicts: conflictLog{store: config.Access.Store, logger: config.Logger}}
}

// SetStart records when this replica started. Call it once, before any job is scanned or announced.
func (s *Scanner) SetStart(start clock.Reading) {
	s.start = start
	s.startMs = s.config.Clock.At(start).UnixMilli()
}

// Run makes passes until ctx ends. It scans only jobs that have been passed to Add.
//
// Every MaxPassInterval, Run reviews all current jobs. It lists the jobs that may need a scan
// before the next review, and that list is the agenda. Each pass checks only the jobs on the
// agenda.
func (s *Scanner) Run(ctx context.Context, jobs func() []*Job) {
	for nextReview := time.Now(); ctx.Err() == nil; {
		if !time.Now().Before(nextReview) {
			s.agenda.clear() // first, so that no call of Add is lost
			all := jobs()
			s.review(ctx, all)
			nextReview = time.Now().Add(MaxPassInterval)
			fillAgenda(all, nextReview)
		}
		wait := s.scanDue(ctx, s.agenda.until(nextReview))
		select {
		case <-time.After(max(min(wait, time.Until(nextReview)), minPassInterval)):
		case <-s.wake:
		case <-ctx.Done():
		}
	}
}

// Wake makes Run start its next pass now.
func (s *Scanner) Wake() {
	if s.config.OnWake != nil {
		s.config.OnWake()
	}
	notify.Wake(s.wake)
}

// Pass scans those jobs whose next scan is due, and returns the time to wait until the next pass.
// It also logs the jobs whose schedules differ between replicas.
func (s *Scanner) Pass(ctx context.Context, jobs []*Job) time.Duration {
	s.review(ctx, jobs)
	return s.scanDue(ctx, jobs)
}

// review does the part of a pass that needs all jobs.
func (s *Scanner) review(ctx context.Context, jobs []*Job) {
	s.conflicts.check(ctx, jobs)
	s.setbacks.check(s.config.Clock.SetBackFrom(), s.config.Clock.Now())
	s.memories.sweep(jobs, time.Now())
}

func (s *Scanner) scanDue(ctx context.Context, jobs []*Job) time.Duration {
	now, wait := time.Now(), MaxPassInterval
	s.releaseRemoved()
	var due []*Job
	for _, j := range jobs {
		if !j.resumed {
			j.resume(now)
		}
		if j.scanSoon.Swap(false) {
			j.state.nextScan = now
			j.state.skim.allowed = false
		}
		if left := j.state.nextScan.Sub(now); left > 0 {
			wait = min(wait, left)
		} else {
			due = append(due, j)
		}
	}
	if len(due) > 0 {
		due = s.skim(ctx, due)
		wait = minPassInterval
	}
	for batch := range slices.Chunk(due, BatchSize) {
		if ctx.Err() != nil {
			break
		}
		readAt := s.config.Clock.Now()
		read, snapshots := s.readBatch(ctx, batch)
		s.scanBatch(ctx, read, snapshots, readAt)
		s.settleSlots(batch)
	}
	return max(wait, minPassInterval)
}

// firstScanDelay returns a random time until the job's first scan. The time is shorter if the job's
// ticks can get a further attempt. The replica that started last should start such an attempt, and
// the older replicas wait only youngestHeadStart for it. So a replica that has just started must
// find an interrupted run within that time.
func (j *Job) firstScanDelay() time.Duration {
	if j.policy.attempts > 1 {
		return rand.N(youngestScanInterval)
	}
	return rand.N(firstScanSpread)
}

// readBatch reads the tick records of jobs, and returns the jobs for which a majority of the nodes
// answered. The other jobs are read again after minScanInterval, so a failed read delays only its
// own job.
func (s *Scanner) readBatch(
	ctx context.Context, jobs []*Job,
) (read []*Job, snapshots []ledger.Snapshot) {
	all := make([]ledger.Snapshot, len(jobs))
	var wg sync.WaitGroup
	for i, j := range jobs {
		wg.Go(func() { all[i], _ = s.config.Access.Store.ReadJob(ctx, j.name) })
	}
	wg.Wait()
	retry := time.Now().Add(minScanInterval)
	for i, j := range jobs {
		if all[i].Answered() {
			read = append(read, j)
			snapshots = append(snapshots, all[i])
		} else {
			j.state.nextScan = retry
		}
	}
	return read, snapshots
}

// scanBatch scans jobs, given the reading of each, and waits until all scans have ended.
func (s *Scanner) scanBatch(
	ctx context.Context, jobs []*Job, snapshots []ledger.Snapshot, readAt time.Time,
) {
	now, start := s.config.Clock.Now(), s.config.Clock.At(s.start)
	from := make([]time.Time, len(jobs))
	for i, j := range jobs {
		s.setbacks.check(snapshots[i].BlockedUntil(), now)
		from[i] = j.scanStart(snapshots[i], start)
		if !j.state.times.Covers(from[i], now) {
			j.state.times = j.Spec.PastTimes(from[i], now)
		}
	}
	scans := make(chan struct{}, maxConcurrentScans)
	var wg sync.WaitGroup
	for i, j := range jobs {
		scans <- struct{}{}
		wg.Go(func() {
			defer func() { <-scans }()
			j.scan(ctx, snapshots[i], from[i], readAt, now)
			j.state.shrink()
		})
	}
	wg.Wait()
}
