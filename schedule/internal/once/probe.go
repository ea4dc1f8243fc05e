package once

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
)

// This file keeps a replica from claiming ticks while it cannot write to the database, as when it
// is connected to a standby. That replica's failed attempts would prolong the backoff of all
// replicas, and could replace the result of a committed tick.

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
		// The nodes show a commit of 10:00, but the checkpoint says 09:00. This may be a backfill,
		// or the replica may read a standby that lags. A probe shows whether the replica can write.
		l.warnOf(movedBack, "done", f.checkpoint.Done)
	case !l.refused.Load() && !l.driver.refused.Load():
		// No probe is needed if both this job's last transaction and the replica's last transaction
		// could begin. The replica's flag detects a standby, which refuses all jobs: after one job
		// has failed, the others probe before they claim. The job's flag detects a stalled replica,
		// whose open transaction blocks only this job while the others commit.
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
