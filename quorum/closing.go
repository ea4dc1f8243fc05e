package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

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
	tally, _, err := e.runCommit(ctx, c.command(e.commands), voters, e.Validity(c.TTL, c.Started))
	if err != nil {
		return false, err
	}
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
