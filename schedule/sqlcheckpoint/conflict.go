package sqlcheckpoint

import (
	"context"
	"math/rand/v2"
	"regexp"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/database/once"
)

// Suppose that 24 bills are due at 10:00, and take their numbers from one counter. At a strict
// isolation level, the database lets one commit, and refuses the others. The scheduler's backoff is
// the same for all jobs, so they would meet again at 10:00:05. The Store repeats them at random
// times instead.
//
// Each repeat calls the job, which may send an email. So there are few repeats, far apart.
const (
	maxRepeats = 3
	firstPause = 2 * time.Second  // the longest pause before the first repeat; it then doubles
	repeatTime = 20 * time.Second // no repeat starts later than this after the first transaction
)

// A conflictError says that the database has refused the tick's own transaction because of another.
// The driver's code alone does not show that: a job can return the error of another connection.
type conflictError struct{ error }

// mysqlConflict matches a row that has changed since MariaDB's snapshot, and a deadlock. The
// driver's error has no method for its code.
var mysqlConflict = regexp.MustCompile(`\bError (1020|1213)\b`)

// isConflict reports whether a driver's error asks for a repeat of the transaction.
func isConflict(err error) bool {
	onPostgreSQL := hasSQLState(err, serializationFailure) || hasSQLState(err, deadlockDetected)
	return onPostgreSQL || (err != nil && mysqlConflict.MatchString(err.Error()))
}

// repeatConflicts calls transact, and again after a conflictError. It never returns that type.
func repeatConflicts(ctx context.Context, transact func() error) error {
	repeats, cancel := context.WithTimeout(ctx, repeatTime)
	defer cancel()
	err := transact()
	for n := 0; ; n++ {
		conflict, ok := err.(conflictError)
		if !ok {
			return err
		}
		left := time.Duration(timeLeft(ctx, time.Millisecond)) * time.Millisecond
		longest := min(firstPause<<n, left/2) // the job needs time too
		if n == maxRepeats || !once.Pause(repeats, rand.N(longest)) {
			return conflict.error
		}
		// On MySQL, the job may have committed the checkpoint with TRUNCATE before its conflict.
		if err = transact(); err == errMoved {
			return conflict.error
		}
	}
}
