package sqlcheckpoint

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

func TestOnlyAConflictOfTheTicksTransactionIsRepeatedAFewTimes(t *testing.T) {
	t.Parallel()
	var (
		aborted = errors.New("current transaction is aborted (SQLSTATE 25P02)")
		changed = errors.New("could not serialize access (SQLSTATE 40001)")
		gone    = errors.New("Error 1305 (42000): SAVEPOINT does not exist")
	)
	for name, c := range map[string]struct {
		jobErr, nextErr error // nextErr is that of the transaction's next statement
		takes, timeout  time.Duration
		calls           int
	}{
		"a changed row":      {changed, aborted, 0, time.Hour, 4},
		"a short timeout":    {changed, aborted, 0, time.Second, 4},
		"a deadlock":         {errors.New("deadlock (SQLSTATE 40P01)"), aborted, 0, time.Hour, 4},
		"MariaDB's snapshot": {errors.New("Error 1020 (HY000)"), gone, 0, time.Hour, 4},
		"a long job":         {changed, aborted, time.Minute, time.Hour, 1},
		"another connection": {changed, nil, 0, time.Hour, 1},
		"another error":      {errors.New("duplicate key (SQLSTATE 23505)"), aborted, 0, time.Hour, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			server, calls := new(stubServer), 0
			err := server.store(t).Advance(ctx, "job", schedule.Checkpoint{}, schedule.Checkpoint{},
				func(context.Context) error {
					calls++
					time.Sleep(c.takes)
					server.err = c.nextErr
					return c.jobErr
				})
			if err != c.jobErr || calls != c.calls {
				t.Errorf("%s: got %v after %d calls, want the job's error after %d",
					name, err, calls, c.calls)
			}
		})
	}
}
