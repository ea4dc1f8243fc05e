package jobstore

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/nodes/round"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// The kinds of rounds that write a tick's record.
var (
	commitKind = &round.Kind{Parse: jobscript.ParseCommit, Enough: round.MajorityDecided}
	resultKind = &round.Kind{Parse: parseResult, Enough: round.MajorityDecided}
)

// A Commit describes the tick record that CommitTick writes.
type Commit struct {
	Name      string // of the claim lock
	Token     string // owner token of the claim
	Tick      int64  // the scheduled time, in ms
	Fencing   uint64 // of the claim
	State     string // see commit.lua
	Grace     time.Duration
	Retention time.Duration // of the job's tick records
	From      int64         // in ms; later ticks without a record count as skipped
	// Deadline is set only if the commit serves a request. A node refuses the commit once its clock
	// has passed this time, in ms. Until then the commit replaces an earlier run's result.
	Deadline int64

	Started clock.Reading // of the claim, whose validity counts from here
	TTL     time.Duration // of the claim
}

// CommitTick writes a tick record on those of the voters where the claim lock is still ours. It
// blocks until the outcome is decided, for at most NodeTimeout, or until ctx ends. If some voters
// have answered when the claim's validity ends, it returns then; see runCommit.
//
// If a majority of all nodes confirms it, committed is true and the tick may run. Otherwise the
// tick must not run under this claim, even if only the replies were lost. The record is not undone.
// The caller remembers that this owner token did not start the tick, and can then claim it again.
//
// errs names the nodes that failed or stayed silent. err is set only if ctx has ended or the engine
// was stopped.
//
// Answers count only while the claim is valid. After that, another replica may have claimed the
// tick, read the nodes and written its own record (see the model "tick/late grants").
func (s *Store) CommitTick(
	ctx context.Context, c Commit, voters vote.Set,
) (committed bool, errs []NodeErr, err error) {
	commit := s.commands.Commit(c.Name, c.Token, c.Fencing, jobcommand.CommitParams{
		Tick: c.Tick, From: c.From, State: c.State, Grace: c.Grace, Retention: c.Retention,
		Deadline: c.Deadline})
	tally, errs, err := s.runCommit(ctx, commit, voters, s.engine.Validity(c.TTL, c.Started))
	if err != nil {
		return false, nil, err
	}
	valid := s.engine.Validity(c.TTL, c.Started) > 0
	return tally.Ours >= s.nodes.Quorum() && valid, errs, nil
}

// runCommit sends a commit whose claim is valid for the given time, and blocks like Round.Run.
//
// The validity takes the place of the minority wait. Until it ends, a slow voter can still complete
// the commit. Afterwards no answer counts, and there are two cases:
//
//   - Some voters have answered. The silent ones fail now, and a new claim can go on without them.
//   - No voter has answered. A new claim would be no quicker, so the wait goes on for at most the
//     request timeout. Its length shows the caller how long the next claim must be valid.
func (s *Store) runCommit(
	ctx context.Context, commit *script.Command, voters vote.Set, validity time.Duration,
) (vote.Tally, []NodeErr, error) {
	r := &round.Round{Nodes: s.nodes, Kind: commitKind}
	decided := r.Start(ctx, commit, voters, 0, s.nodes.RequestTimeout())
	expired := time.NewTimer(clock.TimerDelay(validity))
	defer expired.Stop()
	err := s.nodes.Await(ctx, decided, expired.C)
	if err == member.ErrCutOff {
		if silent := r.Unanswered(); silent != voters && silent != 0 {
			return vote.Tally{}, s.nodes.TimeoutErrs(silent), nil
		}
		err = s.nodes.Await(ctx, decided, nil) // only to measure the nodes; the commit no longer counts
	}
	if err != nil {
		return vote.Tally{}, nil, err
	}
	tally, errs := r.Result()
	return tally, errs, nil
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
func (s *Store) CloseTicks(
	ctx context.Context, c Closing, voters vote.Set,
) (closed bool, err error) {
	commit := c.command(s.commands)
	tally, _, err := s.runCommit(ctx, commit, voters, s.engine.Validity(c.TTL, c.Started))
	if err != nil {
		return false, err
	}
	return tally.Ours >= s.nodes.Quorum() && s.engine.Validity(c.TTL, c.Started) > 0, nil
}

// command returns the command that commits c.
func (c Closing) command(b *jobcommand.Builder) *script.Command {
	state := jobscript.StateMiss
	if c.Lost {
		state = jobscript.OutcomeLost
	} else if c.Paused {
		state = jobscript.StatePause
	} else if c.Skipped {
		state = jobscript.StateSkip
	}
	return b.CommitMany(c.Job, c.Token, c.Fencing, c.Ticks,
		jobcommand.CommitParams{State: state, Grace: c.Grace, Retention: c.Retention})
}

// CommitResult sends a result to all nodes. It reports whether a majority has the result, or has a
// later attempt in its place. It blocks until that is decided, for at most NodeTimeout, or until
// ctx ends.
func (s *Store) CommitResult(ctx context.Context, w Result) (confirmed bool, err error) {
	write := s.commands.Result(w.Job, w.Schedule, w.Tick, w.Result)
	r := &round.Round{Nodes: s.nodes, Kind: resultKind}
	if err := r.Run(ctx, write, s.nodes.All(), 0, s.nodes.RequestTimeout()); err != nil {
		return false, err
	}
	tally, _ := r.Result()
	return tally.Ours >= s.nodes.Quorum(), nil
}

// parseResult parses the reply to a run's result. A later attempt in its place counts as success.
func parseResult(text string) (script.Reply, error) {
	reply, err := jobscript.ParseCommit(text)
	if reply.Letter == script.Conflict {
		reply.Letter = script.Done
	}
	return reply, err
}
