package schedule

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// A JobRecord is a job as the nodes know it.
type JobRecord struct {
	Name     string
	Schedule string     // in words, as announced last: "every day at 03:00"; UTC, if it names no zone
	Seen     time.Time  // when a replica last announced it: at its start, hourly, after each run
	Last     TickRecord // its newest tick; if there is none, Tick.At is zero
}

// A History is what the nodes have on record of a job.
type History struct {
	Job   string
	Since time.Time    // ticks before are not accounted for, though some may be listed; zero: none are
	Ticks []TickRecord // newest first
}

// A TickRecord is what became of one tick.
type TickRecord struct {
	Tick    Tick
	Fate    Fate
	Replica string    // Identity of the client that has or had it; "": nobody, or not known
	Began   time.Time // the run, by the clock of its Scheduler; zero: not known
	Took    time.Duration
	Err     string // the run's error, cut to 200 bytes; text of others, so see to it where you show it
	Nodes   int    // how many say so
}

// String tells it in one sentence, as text that can be shown anywhere.
func (r TickRecord) String() string {
	f := quorum.TickFate{Fate: quorum.Fate(r.Fate), Replica: r.Replica, Attempt: r.Tick.Attempt,
		Began: r.Began, Took: r.Took, Err: r.Err, Nodes: r.Nodes}
	return fmt.Sprintf("%s at %s: %v", safetext.Text(r.Tick.Job),
		r.Tick.At.UTC().Format("2006-01-02 15:04:05.999 UTC"), f)
}

// Fate is what became of a tick, as far as the nodes know. If a run ends while its replica is cut off
// from all of them, the end is sent again for a minute, or with WithAttempts until Shutdown. If no node
// has taken it by then, the tick stays FateLost although its work may be done.
type Fate uint8

// The fates.
const (
	FateUnknown Fate = iota // too few nodes answer, or remember that time
	FateOpen                // nobody has it yet, or it waits for its next attempt
	FateRuns                // a replica runs it
	FateTaken               // its result is not recorded, or not yet; see ReadHistory
	FateDone                // its run has ended well
	FateFailed              // its run has returned an error, or panicked, or lost its lock
	FateSkipped             // nobody ran it, because the run before was under way
	FateMissed              // nobody ran it
	FateLost                // its run began and has no end on record: the replica died or froze, and no attempt is left
)

// String is one word in small letters: "done".
func (f Fate) String() string { return quorum.Fate(f).String() }

// ReadHistory returns what the nodes have on record of a job: the newest ticks, at least as many as
// WithHistory says, and at most 100. Any process with a client can read; it needs no Scheduler and
// writes nothing. It blocks until all nodes have answered or timed out, or until ctx ends. Concurrent
// reads wait for their turn, and time out only when a node has answered no read for NodeTimeout.
//
// The nodes also keep the newest success and three failures after it, however old. These may be
// listed before Since.
//
// A job that the nodes do not know has an empty History, and no error. If less than a majority of
// the nodes answers, the error matches redlock.ErrNoQuorum, and the History has what the others
// said. Other errors match redlock.ErrInvalid, redlock.ErrClosed, or that of ctx.
//
// A run is FateTaken, without its error, if a bound Locker let it begin, because gocron does not
// tell lockers how runs end. It then has Began and Took. It has neither if the job has
// WithHistory(0) or OverlapAllow and no end, or if a replica ran it that has an older version of
// this library.
func ReadHistory(ctx context.Context, c *redlock.Client, job string) (History, error) {
	return readTicks(ctx, c, "read history", job, quorum.MostTicks)
}

// Why returns what became of the tick of a job at an instant. A time that is no instant of the job
// has FateMissed, too: the nodes do not know the schedule, only that nobody ran a tick then. The
// rest is as for ReadHistory.
func Why(ctx context.Context, c *redlock.Client, job string, at time.Time) (TickRecord, error) {
	ms := at.UnixMilli()
	h, err := readTicks(ctx, c, "ask why", job, quorum.MostTicks, ms)
	for _, t := range h.Ticks {
		if t.Tick.At.UnixMilli() == ms {
			return t, err
		}
	}
	return TickRecord{Tick: Tick{Job: job, At: at.UTC()}}, err
}

func readTicks(
	ctx context.Context, c *redlock.Client, op, job string, newest int, at ...int64,
) (History, error) {
	h := History{Job: job}
	access, err := openToRead(ctx, c, op)
	if err == nil {
		err = checkJobName(job)
	}
	if err != nil {
		return h, fmt.Errorf("schedule: %s of %q: %w", op, job, err)
	}
	read, errs, err := access.Engine.ReadTicks(ctx, job, newest, at...)
	h.Since = read.Since
	for _, t := range read.Ticks {
		h.Ticks = append(h.Ticks, tickRecordOf(job, t))
	}
	return h, inSchedule(access.ReadError(op, job, errs, err))
}

func tickRecordOf(job string, f quorum.TickFate) TickRecord {
	return TickRecord{Tick: Tick{Job: job, At: f.At, Attempt: f.Attempt, Token: f.Token},
		Fate: Fate(f.Fate), Replica: f.Replica, Began: f.Began, Took: f.Took, Err: f.Err, Nodes: f.Nodes}
}

// ReadJobs returns all jobs that the nodes know under the client's Prefix, by name. That are those
// which a Scheduler has announced or a bound Locker has let run within the last week, except with
// WithHistory(0). It reads the list in pages and then each job's newest tick, so its time grows with
// the number of jobs; use ctx to limit it. Its errors are those of ReadHistory.
func ReadJobs(ctx context.Context, c *redlock.Client) ([]JobRecord, error) {
	const op = "read jobs"
	access, err := openToRead(ctx, c, op)
	if err != nil {
		return nil, fmt.Errorf("schedule: %s: %w", op, err)
	}
	read, errs, err := access.Engine.ReadJobs(ctx)
	var jobs []JobRecord
	for _, j := range read {
		job := JobRecord{Name: j.Name, Schedule: j.Schedule, Seen: j.Seen}
		if len(j.Ticks) > 0 {
			job.Last = tickRecordOf(j.Name, j.Ticks[0])
		}
		jobs = append(jobs, job)
	}
	return jobs, inSchedule(access.ReadError(op, "", errs, err))
}

func openToRead(ctx context.Context, c *redlock.Client, op string) (bridge.Access, error) {
	access := bridge.Open(c)
	switch {
	case access.Engine == nil:
		return access, invalid("the client is nil")
	case ctx == nil:
		return access, invalid("the context is nil")
	}
	return access, ctx.Err()
}

func inSchedule(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("schedule: %w", err)
}
