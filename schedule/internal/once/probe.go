package once

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
)

// This file keeps a replica that cannot write, as on a standby, from claiming ticks. Its failures
// would prolong the backoff of all replicas, and could replace the result of a committed tick.

var errProbe = errors.New("schedule: this transaction only checks that the checkpoint can move")

// noteBegin records whether a transaction has got as far as its work.
func (j *Job) noteBegin(began bool) {
	j.refused.Store(!began)
	j.driver.refused.Store(!began)
}

// canCommit reports whether this replica can move the checkpoint to a tick. In doubt it tries that
// in a transaction, and rolls back.
func (l *loop) canCommit(ctx context.Context, f facts, at time.Time) bool {
	switch {
	case l.ownToken != 0:
		// The replica has just committed the previous tick. So a backfill needs only one probe.
		return true
	case f.lacksCommit():
		// The nodes show a commit of 10:00, but the checkpoint says 09:00. This may be a backfill,
		// or the replica may read a standby that lags.
		l.warnOf(movedBack, "done", f.checkpoint.Done)
	case !l.refused.Load() && !l.driver.refused.Load():
		// Either refusal raises doubt. A standby refuses all jobs, so one job's failure spares the
		// others theirs. A stalled replica blocks only one job, while the others commit.
		return true
	}
	err := callStore(ctx, func(ctx context.Context) error {
		called, err := transact(ctx, l.driver.config.Store, l.name, f.checkpoint, f.plan.through(at),
			func(context.Context) error { return errProbe })
		if called {
			return nil
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		l.attempts.probes++
		l.noteProblem(at, ledger.OwedByDatabase, err.Error())
		if l.refused.Load() { // a single failure can be a race with another replica
			l.warnOf(cannotMove, "at", at, "error", err)
		}
	}
	l.noteBegin(err == nil)
	return err == nil
}
