package once

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// This file keeps a replica from claiming ticks while it cannot write to the database, as when it
// is connected to a standby. Each attempt of such a replica would fail, and so prolong the backoff
// of all replicas. A standby that lags can also show a committed tick as owed. The failed attempt
// would then replace that tick's success on the nodes.

var errProbe = errors.New("schedule: this transaction only checks that the checkpoint can move")

// noteBegin records whether a transaction has got as far as its work.
func (j *Job) noteBegin(began bool) {
	j.refused.Store(!began)
	j.driver.refused.Store(!began)
}

// canCommit reports whether this replica can move the checkpoint to the given tick. If in doubt, it
// makes a probe: a transaction that moves the checkpoint, and then rolls back.
func (l *loop) canCommit(ctx context.Context, f facts, at time.Time) bool {
	switch {
	case l.ownToken != 0:
		// The replica has just committed the previous tick. So a backfill needs only one probe.
		return true
	case f.lacksCommit():
		// Warn, and go on to the probe. The nodes show a commit of 10:00, but the checkpoint is
		// done only through 09:00. Either an operator has requested a backfill, or this replica
		// reads from a standby that lags. On a standby, the probe fails.
		l.warnOf(movedBack, "done", f.checkpoint.Done)
	case !l.refused.Load() && !l.driver.refused.Load():
		// No probe is needed if the last transaction of this job (l.refused) and the last
		// transaction of any job (l.driver.refused) could both begin.
		//
		// l.driver.refused detects a standby, which refuses all jobs: after one job has failed, the
		// other jobs probe before they claim. l.refused detects a fault of this job alone: another
		// replica has stalled in an open transaction, which locks this job's checkpoint. The other
		// jobs still commit then, and so keep clearing l.driver.refused.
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
