package quorum

import (
	"context"
	"errors"
	"fmt"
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
)

// A Note is what a replica lets the nodes know of a job, and of how its run of a tick went.
type Note struct {
	Job    string
	Plan   script.Plan
	Tick   int64         // ms; 0: there is only the job to announce
	Course script.Course // of that tick's run

	// Refresh announces the job only to nodes that have another schedule or none. It needs Tick 0.
	// Such a note is not repeated to a node that fails, because the next refresh comes soon.
	Refresh bool
	// Started is when this replica started, in ms, for Reading.HasYounger; 0: it is not stored.
	Started int64
}

// noteLasts is for how long a note is repeated to a node that does not confirm it.
const noteLasts = time.Minute

// noteWaits is how long a note waits for a message that it can leave with.
const noteWaits = time.Millisecond

// Note sends a note to all nodes. It does not block, and nobody is told what comes of it: a history
// is for people, and one node is enough for it. It waits for a moment, so that it can leave
// together with the release of the run lock.
func (e *Engine) Note(n Note) {
	now := time.Now()
	notes := &sending{engine: e, command: n.command(e.commands), until: now.Add(noteLasts),
		requests: make([]member.Request, len(e.nodes))}
	if n.Refresh {
		notes.until = time.Time{}
	}
	deadline := e.group.Timestamp(now.Add(e.settings.NodeTimeout))
	notBefore := e.group.Timestamp(now) + noteWaits
	for i := range e.nodes {
		notes.requests[i] = member.NewRequest(notes, i, notes.command, notBefore, deadline)
		e.group.Submit(&notes.requests[i])
	}
}

// ConfirmNote sends a note to all nodes, and reports whether a majority has it, or has a later attempt
// in its place. It blocks until that is decided, at most NodeTimeout, or until ctx ends.
func (e *Engine) ConfirmNote(ctx context.Context, n Note) (confirmed bool, err error) {
	p := &round{engine: e, question: askCommit}
	if err := p.ask(ctx, n.command(e.commands), 1<<len(e.nodes)-1, 0, e.settings.NodeTimeout); err != nil {
		return false, err
	}
	tally, _ := p.sum()
	return tally.Ours+p.marked() >= e.Quorum(), nil
}

// command returns the command that writes n.
func (n Note) command(b *command.Builder) *Command {
	tick, course := any(""), ""
	if n.Tick != 0 {
		tick, course = n.Tick, n.Course.String()
	} else if n.Refresh {
		tick = "?"
	}
	return b.WriteResult(n.Job, tick, course, n.Plan.String(), n.Started)
}

// A sending is a note on its way to all nodes.
type sending struct {
	engine   *Engine
	command  *Command
	until    time.Time // when repeating ends; zero: it is not repeated
	requests []member.Request
}

// Receive retries the result write if the node did not confirm it.
func (n *sending) Receive(r *member.Request, got member.Answer) {
	if got.Err != nil && !got.Late && !n.until.IsZero() {
		n.engine.group.RetryResultWrite(r.Node(), n.command, n.until)
	}
}

// A Closing puts on record what became of late ticks that nobody runs.
type Closing struct {
	Job     string
	Token   string // owner token of the claim
	Fencing uint64 // of the claim
	Ticks   []int64
	Lost    bool // somebody may have run them; else nobody has
	Grace   time.Duration
	Life    time.Duration // of the job's marks

	Started clock.Reading // of the claim: its validity counts from here
	TTL     time.Duration // of the claim
}

// CloseTicks is like CommitTick, for ticks that nobody runs any more. Only if closed is true may they be
// told.
func (e *Engine) CloseTicks(ctx context.Context, c Closing, voters Set) (closed bool, err error) {
	p := &round{engine: e, question: askCommit}
	if err := p.ask(ctx, c.command(e.commands), voters, 0, e.settings.NodeTimeout); err != nil {
		return false, err
	}
	tally, _ := p.sum()
	return tally.Ours >= e.Quorum() && e.Validity(c.TTL, c.Started) > 0, nil
}

// command returns the command that commits c.
func (c Closing) command(b *command.Builder) *Command {
	state := script.StateMiss
	if c.Lost {
		state = script.OutcomeLost
	}
	return b.CommitMany(c.Job, c.Token, c.Fencing, c.Ticks,
		command.CommitParams{State: state, Grace: c.Grace, Retention: c.Life})
}

// ReadJob asks every node for the newest ticks of a job, and for older ones without an end.
// It blocks until all have answered, at most
// NodeTimeout, or until ctx ends. If this replica has the claim lock of the job, each node answers after
// it has granted that.
func (e *Engine) ReadJob(ctx context.Context, job string) (ledger.Reading, error) {
	jobs, _, err := e.reader.ticks(ctx, afterClaims, job, ledger.MaxTicks, "open")
	return ledger.NewReading(jobs), err
}

// recentTicks is how many ticks WasScheduled reads.
const recentTicks = 4

// WasScheduled reads the recent ticks of a job and applies [ledger.WasScheduled]. It blocks as
// ReadJob does. If too few nodes answer, the result is false.
func (e *Engine) WasScheduled(ctx context.Context, job, words string, at int64) bool {
	jobs, _, _ := e.reader.ticks(ctx, afterClaims, job, recentTicks, "")
	return ledger.WasScheduled(jobs, words, at)
}

// ReadTicks asks every node for so many of the newest ticks of a job, and for those at instants, in
// ms. It blocks until all have answered or timed out (see member.Group.Read), or until ctx ends. Then err
// is that of ctx, unless a majority has answered. The result has what was answered; errs names the
// other nodes.
func (e *Engine) ReadTicks(
	ctx context.Context, job string, newest int, at ...int64,
) (h ledger.JobHistory, errs []NodeErr, err error) {
	var instants []string
	for _, t := range at {
		instants = append(instants, strconv.FormatInt(t, 10))
	}
	jobs, errs, err := e.reader.ticks(ctx, afterResults, job, newest, strings.Join(instants, " "))
	return ledger.MergeJob(jobs, newest, at...), errs, err
}

// ReadStatus is ReadTicks for ledger.MaxTicks, with the older ticks that show whether the job is healthy:
// runs without an end, the newest success, and up to three failures after it.
func (e *Engine) ReadStatus(ctx context.Context, job string) (ledger.JobHistory, []NodeErr, error) {
	jobs, errs, err := e.reader.ticks(ctx, afterResults, job, ledger.MaxTicks, "results")
	return ledger.MergeJob(jobs, ledger.MaxTicks), errs, err
}

const (
	// maxJobList bounds the memory for the names of one node, in bytes, with jobOverhead for each
	// name. That is over two million names of 45 bytes. It also ends a list that a node never ends.
	maxJobList  = 256 << 20
	jobOverhead = 64
	// jobReaders is how many jobs one call of ReadJobs reads at once.
	jobReaders = 256
)

var errJobListTooLong = fmt.Errorf("the list of jobs takes more than %d MiB: use fewer job names, "+
	"or WithHistory(0) for short-lived jobs", maxJobList>>20)

// A JobSight is a job that the nodes know, with its newest tick.
type JobSight struct {
	Name string
	Seen time.Time // when a replica last announced it
	ledger.JobHistory
}

// JobNames asks every node for the jobs that it knows, and when each was last announced. It reads
// the list in pages, and misses no job that is listed all the while. Each page blocks and fails as
// ReadTicks does.
func (e *Engine) JobNames(
	ctx context.Context,
) (seen map[string]time.Time, errs []NodeErr, err error) {
	seen = make(map[string]time.Time)
	var mu sync.Mutex // guards seen
	errs, err = e.reader.all(ctx, func(ctx context.Context, node int) error {
		return e.reader.listJobs(ctx, node, maxJobList, func(page []script.ListedJob) {
			mu.Lock()
			defer mu.Unlock()
			for _, j := range page {
				if j.Seen.After(seen[j.Name]) {
					seen[strings.Clone(j.Name)] = j.Seen // a substring would keep the whole page
				}
			}
		})
	})
	return seen, errs, err
}

// ReadJobs calls JobNames, and then reads the newest tick of each job. If a majority stops
// answering meanwhile, errs says so, and some jobs have only Name and Seen. A job whose record is
// damaged has only those too, but that is no error. The rest is as for ReadTicks.
func (e *Engine) ReadJobs(ctx context.Context) (jobs []JobSight, errs []NodeErr, err error) {
	seen, errs, err := e.JobNames(ctx)
	jobs = slices.Grow(jobs, len(seen))
	for name, at := range seen {
		jobs = append(jobs, JobSight{Name: name, Seen: at})
	}
	slices.SortFunc(jobs, func(a, b JobSight) int { return strings.Compare(a.Name, b.Name) })
	var next atomic.Int64
	var failed sync.Once
	var readers sync.WaitGroup
	for range min(len(jobs), jobReaders) {
		readers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(jobs)); i = next.Add(1) - 1 {
				history, jobErrs, jobErr := e.ReadTicks(ctx, jobs[i].Name, 1)
				jobs[i].JobHistory = history
				if jobErr != nil || e.Nodes()-countUnanswered(jobErrs) < e.Quorum() {
					failed.Do(func() { errs, err = jobErrs, jobErr })
					return
				}
			}
		})
	}
	readers.Wait()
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
