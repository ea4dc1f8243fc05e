package quorum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A ResultWrite stores a job's schedule, and optionally the result of a run.
type ResultWrite struct {
	Job      string
	Schedule script.StoredSchedule
	Tick     int64            // the scheduled time, in ms; 0 only announces the job
	Result   script.RunResult // of that tick's run
	Unlisted bool             // the job is not added to the list of jobs

	// Refresh announces the job only to nodes that have a different schedule or none. Tick must be
	// 0. A refresh is not retried, because the next one follows soon.
	Refresh bool
	// Started is when this replica started, in ms, for [ledger.Snapshot.HasNewerReplica]. 0 is not
	// stored.
	Started int64

	// The fields below are for announcements, whose Tick is 0. OnConflict is called if a majority
	// replies that live replicas have different schedules for the job. OnWatch is called if a
	// majority replies that the job may have a run outside this schedule, which a conflict implies.
	// Both may be nil, and must not block.
	Announcer  script.Announcer
	OnConflict func()
	OnWatch    func()
}

// resultRetryPeriod is how long a result write is retried on a node that does not confirm it.
const resultRetryPeriod = time.Minute

// resultDelay is how long a result write waits for another request to be sent with.
const resultDelay = time.Millisecond

// WriteResult sends a result write to all nodes. It does not block and reports no outcome: the
// history is informational, and one node is enough for it. The write is held back briefly, so that
// it can be sent together with the release of the run lock. sent is closed once a majority has the
// write, or all nodes have answered or timed out.
func (e *Engine) WriteResult(w ResultWrite) (sent <-chan struct{}) {
	pending := &pendingWrite{engine: e, command: w.command(e.commands), onConflict: w.OnConflict,
		onWatch: w.OnWatch, until: time.Now().Add(resultRetryPeriod)}
	if w.Refresh {
		pending.until = time.Time{}
	}
	return e.submitWrite(pending)
}

// submitWrite sends a write to all nodes, after resultDelay.
func (e *Engine) submitWrite(pending *pendingWrite) (sent <-chan struct{}) {
	now := time.Now()
	pending.sent = make(chan struct{})
	pending.requests = make([]member.Request, len(e.nodes))
	deadline := e.group.Timestamp(now.Add(e.settings.NodeTimeout))
	notBefore := e.group.Timestamp(now) + resultDelay
	for i := range e.nodes {
		pending.requests[i] = member.NewRequest(pending, i, pending.command, notBefore, deadline)
		e.group.Submit(&pending.requests[i])
	}
	return pending.sent
}

// ConfirmResult sends a result write to all nodes. It reports whether a majority has the result, or
// has a later attempt in its place. It blocks until that is decided, for at most NodeTimeout, or
// until ctx ends.
func (e *Engine) ConfirmResult(ctx context.Context, w ResultWrite) (confirmed bool, err error) {
	r := &round{engine: e, kind: commitKind}
	if err := r.run(ctx, w.command(e.commands), 1<<len(e.nodes)-1, 0,
		e.settings.NodeTimeout); err != nil {
		return false, err
	}
	tally, _ := r.result()
	return tally.Ours+r.conflicts() >= e.Quorum(), nil
}

// command returns the command that writes w.
func (w ResultWrite) command(b *command.Builder) *redisnode.Command {
	tick, result := any(""), ""
	if w.Tick != 0 {
		tick, result = w.Tick, w.Result.String()
	} else if w.Announcer.Replica != "" {
		result = w.Announcer.String()
	}
	if w.Refresh {
		tick = "?"
	}
	listAs := w.Job
	if w.Unlisted {
		listAs = ""
	}
	return b.WriteResult(w.Job, tick, result, w.Schedule.String(), listAs, w.Started)
}

// A pendingWrite is a result write in flight to all nodes.
type pendingWrite struct {
	engine   *Engine
	command  *redisnode.Command
	until    time.Time // when retries end; zero disables them
	requests []member.Request

	sent              chan struct{}
	closeSent         sync.Once
	answers, accepted atomic.Int32

	onConflict, onWatch func()
	conflicts, watches  atomic.Int32 // nodes whose replies ask for those calls
}

// Receive retries the result write if the node did not confirm it, and counts the replies.
func (w *pendingWrite) Receive(r *member.Request, got member.Answer) {
	if got.Err != nil && !got.Late && !w.until.IsZero() {
		w.engine.group.RetryResultWrite(r.Node(), w.command, w.until)
	}
	if !got.Late && (int(w.answers.Add(1)) == len(w.requests) ||
		got.Err == nil && int(w.accepted.Add(1)) == w.engine.Quorum()) {
		w.closeSent.Do(func() { close(w.sent) })
	}
	if got.Err != nil {
		return
	}
	switch got.Reply {
	case string(rune(script.Conflict)):
		w.callAtQuorum(&w.conflicts, w.onConflict)
		fallthrough
	case string(rune(script.Watch)):
		w.callAtQuorum(&w.watches, w.onWatch)
	}
}

// callAtQuorum counts a node, and calls f if that node completes a majority.
func (w *pendingWrite) callAtQuorum(nodes *atomic.Int32, f func()) {
	if f != nil && int(nodes.Add(1)) == w.engine.Quorum() {
		f()
	}
}

// A Closing records the outcome of overdue ticks that no replica will run.
type Closing struct {
	Job       string
	Token     string // owner token of the claim
	Fencing   uint64 // of the claim
	Ticks     []int64
	Lost      bool // a replica may have run them
	Paused    bool // they were due in a pause
	Skipped   bool // they waited for a run; without Lost, Paused or Skipped, they were missed
	Grace     time.Duration
	Retention time.Duration // of the job's tick records

	Started clock.Reading // of the claim, whose validity counts from here
	TTL     time.Duration // of the claim
}

// CloseTicks is like CommitTick, for ticks that no replica will run. The caller may report the
// ticks only if closed is true.
func (e *Engine) CloseTicks(
	ctx context.Context, c Closing, voters vote.Set,
) (closed bool, err error) {
	r := &round{engine: e, kind: commitKind}
	if err := r.run(ctx, c.command(e.commands), voters, 0, e.settings.NodeTimeout); err != nil {
		return false, err
	}
	tally, _ := r.result()
	return tally.Ours >= e.Quorum() && e.Validity(c.TTL, c.Started) > 0, nil
}

// command returns the command that commits c.
func (c Closing) command(b *command.Builder) *redisnode.Command {
	state := script.StateMiss
	if c.Lost {
		state = script.OutcomeLost
	} else if c.Paused {
		state = script.StatePause
	} else if c.Skipped {
		state = script.StateSkip
	}
	return b.CommitMany(c.Job, c.Token, c.Fencing, c.Ticks,
		command.CommitParams{State: state, Grace: c.Grace, Retention: c.Retention})
}

// ReadJob reads the newest ticks of a job, and older unfinished ticks, from every node. It blocks
// until all have answered, for at most NodeTimeout, or until ctx ends. If this replica has claimed
// the job, each node answers the read after it has processed the claim.
func (e *Engine) ReadJob(ctx context.Context, job string) (ledger.Snapshot, error) {
	jobs, _, err := e.reader.ticks(ctx, afterClaims, job, ledger.MaxTicks, "open")
	return ledger.NewSnapshot(jobs), err
}

// recentTicks is how many ticks WasScheduled reads.
const recentTicks = 4

// WasScheduled reads the recent ticks of a job and applies [ledger.WasScheduled]. It blocks as
// ReadJob does. If too few nodes answer, the result is false.
func (e *Engine) WasScheduled(ctx context.Context, job, description string, at int64) bool {
	jobs, _, _ := e.reader.ticks(ctx, afterClaims, job, recentTicks, "")
	return ledger.WasScheduled(jobs, description, at)
}

// ReadTicks reads the given number of newest ticks of a job from every node, and also the ticks
// scheduled at the given times, in ms. It blocks until all nodes have answered or timed out (see
// member.Group.Read), or until ctx ends. If ctx ends before a majority has answered, err is its
// error. The history holds the answers received, and errs names the other nodes.
func (e *Engine) ReadTicks(
	ctx context.Context, job string, newest int, at ...int64,
) (h ledger.JobHistory, errs []NodeErr, err error) {
	var times []string
	for _, t := range at {
		times = append(times, strconv.FormatInt(t, 10))
	}
	jobs, errs, err := e.reader.ticks(ctx, afterResults, job, newest, strings.Join(times, " "))
	return ledger.MergeJob(jobs, newest, at...), errs, err
}

// ReadStatus is like ReadTicks for ledger.MaxTicks ticks. It adds the older ticks that show whether
// the job is healthy: unfinished runs, the newest success, and up to three failures after that.
func (e *Engine) ReadStatus(ctx context.Context, job string) (ledger.JobHistory, []NodeErr, error) {
	jobs, errs, err := e.reader.ticks(ctx, afterResults, job, ledger.MaxTicks, "results")
	return ledger.MergeJob(jobs, ledger.MaxTicks), errs, err
}

const (
	// maxJobList limits the memory for one node's job names, in bytes, counting jobOverhead per
	// name. That allows over two million names of 45 bytes. It also stops a node from sending an
	// endless list.
	maxJobList  = 256 << 20
	jobOverhead = 64
)

var errJobListTooLong = fmt.Errorf("the list of jobs takes more than %d MiB: use fewer job names, "+
	"or WithHistory(0) for short-lived jobs", maxJobList>>20)

// A JobSummary is a job that the nodes know, with its newest tick.
type JobSummary struct {
	Name string
	Seen time.Time // when a replica last announced it
	ledger.JobHistory
}

// JobNames returns the jobs that the nodes know, and when each was last announced. It reads the
// list in pages, and misses no job that stays listed throughout. Each page blocks and fails as
// ReadTicks does. A job that only its pause keeps listed has the time of that record.
func (e *Engine) JobNames(
	ctx context.Context,
) (seen map[string]time.Time, errs []NodeErr, err error) {
	seen = make(map[string]time.Time)
	var mu sync.Mutex // guards seen
	controls := make(ledger.Controls, len(e.nodes))
	errs, err = e.reader.all(ctx, func(ctx context.Context, node int) error {
		const heavy = true
		err := e.reader.listJobs(ctx, node, maxJobList, func(page []script.ListedJob) {
			mu.Lock()
			defer mu.Unlock()
			for _, j := range page {
				if j.Seen.After(seen[j.Name]) {
					seen[strings.Clone(j.Name)] = j.Seen // do not retain the whole page
				}
			}
		})
		if err != nil {
			return err
		}
		// Damaged control records must not hide the list.
		if read, err := e.reader.control(ctx, node, e.commands.GetControls(nil), heavy); err == nil {
			controls[node] = &read
		}
		return nil
	})
	for _, pause := range controls.ListedPauses() {
		if _, listed := seen[pause.Job]; !listed {
			seen[strings.Clone(pause.Job)] = time.UnixMilli(pause.Made()).UTC()
		}
	}
	return seen, errs, err
}

// ReadJobs calls JobNames, and then reads the newest tick of each job. If a majority stops
// answering in the meantime, errs says so, and some jobs have only Name and Seen. A job with a
// damaged record also has only those fields, but causes no error. Otherwise ReadJobs behaves like
// ReadTicks.
func (e *Engine) ReadJobs(ctx context.Context) (jobs []JobSummary, errs []NodeErr, err error) {
	seen, errs, err := e.JobNames(ctx)
	names := slices.Sorted(maps.Keys(seen))
	jobs = slices.Grow(jobs, len(names))
	for _, name := range names {
		jobs = append(jobs, JobSummary{Name: name, Seen: seen[name]})
	}
	var failed sync.Once
	e.reader.histories(ctx, names, 1, "", func(i int, read HistoryRead) (more bool) {
		jobs[i].JobHistory = read.History
		if read.Err != nil || e.Nodes()-countUnanswered(read.Errs) < e.Quorum() {
			failed.Do(func() { errs, err = read.Errs, read.Err })
			return false
		}
		return true
	})
	return jobs, errs, err
}

// countUnanswered returns how many of the nodes did not reply at all.
func countUnanswered(errs []NodeErr) (n int) {
	for _, e := range errs {
		_, damaged := errors.AsType[damagedRecord](e.Err)
		if !damaged && !redisnode.IsErrorReply(e.Err) {
			n++
		}
	}
	return n
}

// A damagedRecord is the error for a reply about one job that cannot be parsed.
type damagedRecord struct{ error }
