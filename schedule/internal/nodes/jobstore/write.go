package jobstore

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A Result is the result of a run. It also stores the job's schedule on nodes that have none.
type Result struct {
	Job      string
	Schedule jobscript.StoredSchedule
	Tick     int64 // the scheduled time, in ms
	Result   jobscript.RunResult
}

// An Announcement stores a job's schedule, and adds the job to the list of jobs.
type Announcement struct {
	Job       string
	Schedule  jobscript.StoredSchedule
	Announcer jobscript.Announcer
	Unlisted  bool // the job is not added to the list

	// Refresh announces the job only to nodes that have a different schedule or none. A refresh is
	// not retried, because the next one follows soon.
	Refresh bool
	// Started is when this replica started, in ms, for ledger.Snapshot.HasNewerReplica. 0 is not
	// stored.
	Started int64

	// OnConflict is called if a majority replies that live replicas have different schedules for the
	// job. OnWatch is called if a majority replies that the job may have a run outside this schedule,
	// which a conflict implies. Both may be nil, and must not block.
	OnConflict, OnWatch func()
}

const (
	// retryPeriod is how long a write is retried on a node that does not confirm it.
	retryPeriod = time.Minute
	// writeDelay is how long a write waits for another request to be sent with.
	writeDelay = time.Millisecond
)

// WriteResult sends a result to all nodes. It does not block and reports no outcome: the history is
// informational, and one node is enough for it. The write is held back briefly, so that it can be
// sent together with the release of the run lock. sent is closed once a majority has the write, or
// all nodes have answered or timed out.
func (s *Store) WriteResult(r Result) (sent <-chan struct{}) {
	return s.submit(s.resultWrite(r))
}

// SendResult is like WriteResult. confirmed waits for at most NodeTimeout, and says whether a
// majority has the result.
func (s *Store) SendResult(r Result) (confirmed func() bool) {
	w := s.resultWrite(r)
	sent := s.submit(w)
	return func() bool {
		<-sent
		return int(w.accepted.Load()) >= s.nodes.Quorum()
	}
}

func (s *Store) resultWrite(r Result) *pendingWrite {
	return &pendingWrite{command: s.commands.Result(r.Job, r.Schedule, r.Tick, r.Result),
		until: time.Now().Add(retryPeriod)}
}

// Announce sends an announcement to all nodes, as WriteResult sends a result.
func (s *Store) Announce(a Announcement) (sent <-chan struct{}) {
	w := &pendingWrite{onConflict: a.OnConflict, onWatch: a.OnWatch,
		command: s.commands.Announce(a.Job, a.Schedule, jobcommand.AnnounceParams{
			By: a.Announcer, Started: a.Started, Refresh: a.Refresh, Unlisted: a.Unlisted})}
	if !a.Refresh {
		w.until = time.Now().Add(retryPeriod)
	}
	return s.submit(w)
}

// HoldTicks keeps a job's ticks from first to last in its history for ttl. It is sent as
// WriteResult sends a result.
func (s *Store) HoldTicks(
	job string, first, last time.Time, ttl time.Duration,
) (sent <-chan struct{}) {
	return s.submit(&pendingWrite{
		command: s.commands.Hold(job, first.UnixMilli(), last.UnixMilli(), ttl.Milliseconds())})
}

// WriteUnrecorded counts ticks that were closed without a record. interval is the time from the
// last of them to the next tick. It does not block and reports no outcome.
func (s *Store) WriteUnrecorded(job string, span jobscript.PrunedSpan, interval time.Duration) {
	s.submit(&pendingWrite{command: s.commands.Unrecorded(job, span, interval.Milliseconds())})
}

// WriteWaiting replaces the list of a job's missed ticks that wait for a catch-up run, and of its
// ticks that wait for the previous run. It does not block and reports no outcome. The write is not
// retried: the caller's next read shows a failure.
func (s *Store) WriteWaiting(job string, ticks []time.Time, forRun ...time.Time) {
	words := make([]string, len(ticks))
	for i, at := range ticks {
		words[i] = strconv.FormatInt(at.UnixMilli(), 10)
	}
	for _, at := range forRun {
		words = append(words, jobscript.WaitsForRun+strconv.FormatInt(at.UnixMilli(), 10))
	}
	s.submit(&pendingWrite{command: s.commands.Waiting(job, strings.Join(words, " "))})
}

// WriteRetry stores the last failed call of the run of a tick, given in ms. It does not block and
// reports no outcome. The write is not retried, because one node is enough to show it.
func (s *Store) WriteRetry(job string, tick int64, retry jobscript.Retry) {
	s.submit(&pendingWrite{command: s.commands.Retry(job, tick, retry)})
}

// WriteOwed replaces the report of a job's owed ticks. It does not block. The result waits for at
// most NodeTimeout, and says whether a majority has the report. The write is not retried, because
// it could then replace a newer report.
func (s *Store) WriteOwed(job string, report jobscript.OwedReport) func(context.Context) bool {
	w := &pendingWrite{command: s.commands.Owed(job, "owed", report.String())}
	sent := s.submit(w)
	return func(ctx context.Context) bool {
		select {
		case <-sent:
		case <-ctx.Done():
		}
		return int(w.accepted.Load()) >= s.nodes.Quorum()
	}
}

// WriteGivenUp adds to the ticks of a job that were given up, as WriteResult sends a result.
func (s *Store) WriteGivenUp(job string, ticks jobscript.GivenUp) (sent <-chan struct{}) {
	return s.submit(&pendingWrite{command: s.commands.Owed(job, "givenup", ticks.String()),
		until: time.Now().Add(retryPeriod)})
}

// submit sends a write to all nodes, after writeDelay.
func (s *Store) submit(pending *pendingWrite) (sent <-chan struct{}) {
	now := time.Now()
	pending.store = s
	pending.sent = make(chan struct{})
	pending.requests = make([]member.Request, s.nodes.Len())
	deadline := s.nodes.Timestamp(now.Add(s.nodes.RequestTimeout()))
	notBefore := s.nodes.Timestamp(now) + writeDelay
	for i := range s.nodes.Len() {
		pending.requests[i] = member.NewRequest(pending, i, pending.command, notBefore, deadline)
		s.nodes.Submit(&pending.requests[i])
	}
	return pending.sent
}

// A pendingWrite is a write in flight to all nodes.
type pendingWrite struct {
	store    *Store
	command  *script.Command
	until    time.Time // when retries end; zero disables them
	requests []member.Request

	sent              chan struct{}
	closeSent         sync.Once
	answers, accepted atomic.Int32

	onConflict, onWatch func()
	conflicts, watches  atomic.Int32 // nodes whose replies ask for those calls
}

// Receive retries the write if the node did not confirm it, and counts the replies.
func (w *pendingWrite) Receive(r *member.Request, got member.Answer) {
	if got.Err != nil && !got.Late && !w.until.IsZero() {
		w.store.nodes.RetryResultWrite(r.Node(), w.command, w.until)
	}
	if !got.Late {
		completesMajority := got.Err == nil && int(w.accepted.Add(1)) == w.store.nodes.Quorum()
		if completesMajority || int(w.answers.Add(1)) == len(w.requests) {
			w.closeSent.Do(func() { close(w.sent) })
		}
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
	if f != nil && int(nodes.Add(1)) == w.store.nodes.Quorum() {
		f()
	}
}
