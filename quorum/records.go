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

// jobLife is how long a node keeps what it knows of a job after the last note about it. The marks of
// ticks can keep it longer.
const jobLife = 7 * 24 * time.Hour

// noteLasts is for how long a note is repeated to a node that does not confirm it.
const noteLasts = time.Minute

// noteWaits is how long a note waits for a message that it can leave with.
const noteWaits = time.Millisecond

// Note sends a note to all nodes. It does not block, and nobody is told what comes of it: a history
// is for people, and one node is enough for it. It waits for a moment, so that it can leave
// together with the release of the run lock.
func (e *Engine) Note(n Note) {
	now := time.Now()
	notes := &sending{engine: e, command: e.noteMessage(n), until: now.Add(noteLasts),
		requests: make([]request, len(e.senders))}
	if n.Refresh {
		notes.until = time.Time{}
	}
	deadline := e.moment(now.Add(e.set.NodeTimeout))
	for i, s := range e.senders {
		notes.requests[i] = request{command: notes.command, to: notes, node: int16(i), deadline: deadline,
			notBefore: e.moment(now) + noteWaits}
		s.submit(&notes.requests[i])
	}
}

// ConfirmNote sends a note to all nodes, and reports whether a majority has it, or has a later attempt
// in its place. It blocks until that is decided, at most NodeTimeout, or until ctx ends.
func (e *Engine) ConfirmNote(ctx context.Context, n Note) (confirmed bool, err error) {
	p := &poll{engine: e, question: askCommit}
	if err := p.ask(ctx, e.noteMessage(n), 1<<len(e.senders)-1, 0, e.set.NodeTimeout); err != nil {
		return false, err
	}
	tally, _ := p.sum()
	return tally.Ours+p.marked() >= e.Quorum(), nil
}

// noteMessage makes the message of note.lua. Its order is kept only among the notes of a job, so it
// never waits for messages about a lock.
func (e *Engine) noteMessage(n Note) *Command {
	tick, course := any(""), ""
	if n.Tick != 0 {
		tick, course = n.Tick, n.Course.String()
	} else if n.Refresh {
		tick = "?"
	}
	key := e.registerKey("ql:job:" + n.Job)
	return &Command{Script: script.Note, Key: key,
		Common: &Common{Keys: []any{e.jobsKey()}, Args: []any{ceilMillis(jobLife)}},
		Own:    []any{key, tick, course, n.Plan.String(), n.Job, n.Started}}
}

// jobsKey is the list of all jobs.
func (e *Engine) jobsKey() string { return e.set.Prefix + "ql:jobs" }

// A sending is a note on its way to all nodes.
type sending struct {
	engine   *Engine
	command  *Command
	until    time.Time // when repeating ends; zero: it is not repeated
	requests []request
}

// answer has the note repeated if the node did not take it. Releases need that more, so notes leave
// room for theirs.
func (n *sending) answer(r *request, got answer) {
	s := n.engine.senders[r.node]
	if got.err == nil || got.late || n.until.IsZero() {
		return
	}
	s.mu.Lock()
	crowded := len(s.pending.all) >= maxPending/2
	s.mu.Unlock()
	if !crowded {
		s.retryLater(pendingRelease{command: n.command, until: n.until})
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
	p := &poll{engine: e, question: askCommit}
	if err := p.ask(ctx, e.closingMessage(c), voters, 0, e.set.NodeTimeout); err != nil {
		return false, err
	}
	tally, _ := p.sum()
	return tally.Ours >= e.Quorum() && e.Validity(c.TTL, c.Started) > 0, nil
}

func (e *Engine) closingMessage(c Closing) *Command {
	state := script.StateMiss
	if c.Lost {
		state = script.OutcomeLost
	}
	ticks := strings.Trim(fmt.Sprint(c.Ticks), "[]")
	key := e.lockKey("ql:job:" + c.Job)
	return &Command{Script: script.Commit, Key: key,
		Common: &Common{Args: []any{ticks, state, ceilMillis(c.Grace), ceilMillis(c.Life + registerStep), 0}},
		Own:    []any{key, e.registerKey("ql:job:" + c.Job), c.Token, c.Fencing}}
}

// ReadJob asks every node for the newest ticks of a job, and for older ones without an end.
// It blocks until all have answered, at most
// NodeTimeout, or until ctx ends. If this replica has the claim lock of the job, each node answers after
// it has granted that.
func (e *Engine) ReadJob(ctx context.Context, job string) (ledger.Reading, error) {
	jobs, _, err := e.readTicks(ctx, e.lockKey("ql:job:"+job), job, ledger.MaxTicks, "open")
	return ledger.NewReading(jobs), err
}

// recentTicks is how many ticks WasScheduled reads.
const recentTicks = 4

// WasScheduled reads the recent ticks of a job and applies [ledger.WasScheduled]. It blocks as
// ReadJob does. If too few nodes answer, the result is false.
func (e *Engine) WasScheduled(ctx context.Context, job, words string, at int64) bool {
	jobs, _, _ := e.readTicks(ctx, e.lockKey("ql:job:"+job), job, recentTicks, "")
	return ledger.WasScheduled(jobs, words, at)
}

// fewTicks is how many ticks a read can ask for and still count as light in a batch.
const fewTicks = 8

// ReadTicks asks every node for so many of the newest ticks of a job, and for those at instants, in
// ms. It blocks until all have answered or timed out (see sender.read), or until ctx ends. Then err
// is that of ctx, unless a majority has answered. The result has what was answered; errs names the
// other nodes.
func (e *Engine) ReadTicks(
	ctx context.Context, job string, newest int, at ...int64,
) (h ledger.JobHistory, errs []NodeErr, err error) {
	var instants []string
	for _, t := range at {
		instants = append(instants, strconv.FormatInt(t, 10))
	}
	// Behind our own notes.
	jobs, errs, err := e.readTicks(ctx, e.registerKey("ql:job:"+job), job, newest, strings.Join(instants, " "))
	return ledger.MergeJob(jobs, newest, at...), errs, err
}

// ReadStatus is ReadTicks for ledger.MaxTicks, with the older ticks that show whether the job is healthy:
// runs without an end, the newest success, and up to three failures after it.
func (e *Engine) ReadStatus(ctx context.Context, job string) (ledger.JobHistory, []NodeErr, error) {
	jobs, errs, err := e.readTicks(ctx, e.registerKey("ql:job:"+job), job, ledger.MaxTicks, "results")
	return ledger.MergeJob(jobs, ledger.MaxTicks), errs, err
}

// readTicks asks the nodes for ReadTicks, after all messages about a key. further is as in ticks.lua.
// Reads behind the job's claim lock are the scheduler's, and go first.
func (e *Engine) readTicks(
	ctx context.Context, key, job string, newest int, further string,
) (jobs []*script.Job, errs []NodeErr, err error) {
	message := newCommand(script.Ticks, key, e.lockKey("ql:run:"+job), e.registerKey("ql:job:"+job),
		e.args.node, e.registerKey("ql:run:"+job), newest, further)
	jobs = make([]*script.Job, len(e.senders))
	weight, urgent := heavyRead, key == e.lockKey("ql:job:"+job)
	if newest <= fewTicks && further != "open" {
		weight = 1
	}
	errs, err = e.readAll(ctx, func(ctx context.Context, s *sender) error {
		reply, err := s.read(ctx, &readRequest{request: request{command: message}, weight: weight,
			urgent: urgent})
		if err != nil {
			return err
		}
		j, err := script.ParseTicks(reply)
		if err != nil {
			return damagedRecord{err}
		}
		jobs[s.index] = &j
		return nil
	})
	return jobs, errs, err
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
	errs, err = e.readAll(ctx, func(ctx context.Context, s *sender) error {
		return s.listJobs(ctx, maxJobList, func(page []script.ListedJob) {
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

// listJobs passes the node's list of jobs to take, page by page, up to a limit in bytes.
func (s *sender) listJobs(ctx context.Context, limit int, take func([]script.ListedJob)) error {
	key := s.engine.jobsKey()
	for after := (script.ListedJob{}); limit > 0; {
		command := newCommand(script.Jobs, key, key, after.Score, after.Name)
		r := &readRequest{request: request{command: command}, weight: heavyRead}
		reply, err := s.read(ctx, r)
		if err != nil {
			return err
		}
		page, more, err := script.ParseJobPage(reply)
		if err != nil {
			return err
		}
		if take(page); !more {
			return nil
		}
		last := page[len(page)-1]
		if last == after {
			return errors.New("answered nonsense: the same page of jobs again")
		}
		after = last
		for _, j := range page {
			limit -= len(j.Name) + jobOverhead
		}
	}
	return errJobListTooLong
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
