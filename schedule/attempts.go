package schedule

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

const (
	mostAttempts = 10
	// attemptLook is the longest pause between two looks at a job with several attempts while it has
	// ticks to look after. With the delay of an attempt and the random parts it stays below a minute.
	attemptLook = 10 * time.Second
	// attemptAfter is how long a runner must have seemed gone until the next attempt. After an outage of
	// the nodes it needs that to put an end on record, which it tries every confirmEvery.
	attemptAfter = leastAgain
	confirmEvery = time.Second
	// youngestLead is how long older replicas leave the next attempt to the youngest. It is longer than
	// the youngest can need more than they do to notice that the runner has gone.
	youngestLead = attemptLook + attemptAfter
)

// attemptDelay returns how long a runner must have seemed gone before this replica makes the next
// attempt. The youngest replica goes first, because a rolling deploy is about to stop the older ones.
func (j *job) attemptDelay(r quorum.Reading) time.Duration {
	if r.HasYounger(j.scheduler.startedAt) {
		return attemptAfter + youngestLead
	}
	return attemptAfter
}

// WithAttempts runs a tick again if its replica dies, freezes, is cut off from the nodes or is shut down
// before the run has ended: so many attempts in all, at most 10. Default 1: a tick runs at most once.
// The run must be safe to repeat, because an attempt may have done all or part of its work.
//
// The next attempt begins within the client's TTL and a minute; if a later tick runs then, after that
// run. The replica that started last goes first, so that a rolling deploy does not use up the attempts.
// The attempt has a larger Attempt and Token, and the context of the attempt before has ended. If no
// attempt is left, or most nodes were restarted since the tick, Observer.Missed gets ErrTickLost; but
// see WithCatchUpAfterRestart.
//
// A run that returns an error or panics has ended and is not repeated, unless its context had ended
// before. So return the context's error if you stop early: nil says that the work is done.
//
// More than one attempt is refused together with OverlapAllow or WithHistory(0). Use the same on all
// replicas.
func WithAttempts(attempts int) JobOption {
	return jobOption(func(o *jobOptions) {
		o.attempts = attempts
		if attempts < 1 || attempts > mostAttempts {
			o.faults = append(o.faults, invalid("WithAttempts(%d): from 1 to %d", attempts, mostAttempts))
		}
	})
}

// checkAttempts refuses what WithAttempts could not do with the other options.
func (o jobOptions) checkAttempts() error {
	switch {
	case o.attempts <= 1:
		return nil
	case o.overlap == OverlapAllow:
		return invalid("WithAttempts needs the run lock to see that a runner has gone: not with OverlapAllow")
	case o.history == 0:
		return invalid("WithAttempts needs a history: not with WithHistory(0)")
	}
	return nil
}

// confirmEnd puts the end of an attempt on record. It blocks until a majority has it, because whoever
// finds the run lock free and no end runs the tick again. If the lock is lost first, it goes on in the
// background, until Shutdown.
func (s *Scheduler) confirmEnd(ctx context.Context, end quorum.Note) {
	settled := func(ctx context.Context) bool {
		confirmed, err := s.access.Engine.ConfirmNote(ctx, end)
		return confirmed || err != nil
	}
	for !settled(context.WithoutCancel(ctx)) {
		if !pause(ctx, confirmEvery) {
			go func() {
				for pause(s.runs, confirmEvery) && !settled(s.runs) {
				}
			}()
			return
		}
	}
}
