package sqlcheckpoint

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

const (
	// lockWait is how long Advance tries a checkpoint that another transaction has locked. That is
	// enough for a commit or rollback in progress. A stalled replica can take hours.
	lockWait = time.Second

	// savepoint is set before the job's work. It is gone if anything has ended the transaction.
	savepoint = "SAVEPOINT quorumlock_savepoint"
)

var (
	errMoved  = errors.New("sqlcheckpoint: another transaction has moved or deleted the checkpoint")
	errLocked = errors.New("sqlcheckpoint: another transaction has locked the checkpoint;" +
		" if its replica is stalled, end that replica or its database session")
	errEnded = errors.New("sqlcheckpoint: the transaction ended inside the job;" +
		" a job must not commit or roll back, but return nil or an error")
	errNoRow = errors.New("sqlcheckpoint: the checkpoint has moved or is locked")
)

type txKey struct{}

// Tx returns the transaction of the tick that got ctx. It returns nil unless the job has
// schedule.WithExactlyOnce and its Scheduler has a Store of this package.
//
// Do not commit the transaction or roll it back: return nil or an error from the job. On MySQL,
// statements such as CREATE TABLE and TRUNCATE also commit. Savepoints are allowed.
func Tx(ctx context.Context) *sql.Tx {
	tx, _ := ctx.Value(txKey{}).(*sql.Tx)
	return tx
}

// Advance implements schedule.CheckpointStore. It waits for a connection until ctx ends. If another
// transaction has locked the checkpoint, Advance tries again for 1 s, and holds no connection in
// between. On SQLite, it waits for the driver's busy timeout instead.
//
// If ctx has a deadline, PostgreSQL ends a transaction that stays idle for that long, so that a
// stalled replica does not block the job forever.
func (s *Store) Advance(
	ctx context.Context, job string, from, to schedule.Checkpoint, work func(context.Context) error,
) error {
	for pause := lockWait / 32; ; pause *= 2 { // the pauses add up to lockWait
		if err := s.try(ctx, job, from, to, work); err != errNoRow {
			return err
		}
		found := map[string]schedule.Checkpoint{}
		if _, err := s.read(ctx, found, job); err != nil {
			return s.explain(ctx, "load the checkpoint", err)
		}
		if c := found[job]; !c.Done.Equal(from.Done) || !c.Next.Equal(from.Next) {
			return errMoved
		}
		if pause >= lockWait {
			return errLocked
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errLocked, ctx.Err())
		}
	}
}

// try is one transaction of Advance. If it returns errNoRow, it has not called work.
func (s *Store) try(
	ctx context.Context, job string, from, to schedule.Checkpoint, work func(context.Context) error,
) error {
	if err := s.gate.enter(ctx); err != nil {
		return fmt.Errorf("sqlcheckpoint: other ticks are using all connections: %w", err)
	}
	leave := sync.OnceFunc(s.gate.leave)
	defer leave()
	defer context.AfterFunc(ctx, leave)() // package sql then rolls back, even if work hangs
	tx, err := s.db.BeginTx(ctx, &sql.TxOptions{Isolation: s.isolation})
	if err != nil {
		return fmt.Errorf("sqlcheckpoint: cannot begin a transaction: %w", err)
	}
	defer tx.Rollback()
	if err := s.move(ctx, tx, job, from, to); errors.Is(err, sql.ErrNoRows) {
		return errNoRow
	} else if err != nil {
		_ = tx.Rollback() // explain needs the connection
		return s.explain(ctx, "move the checkpoint", err)
	}
	return finish(ctx, tx, work(context.WithValue(ctx, txKey{}, tx)))
}

// move replaces the checkpoint and sets the savepoint. It returns sql.ErrNoRows if the checkpoint
// is locked or differs from the expected one.
func (s *Store) move(
	ctx context.Context, tx *sql.Tx, job string, from, to schedule.Checkpoint,
) error {
	if err := s.lock(ctx, tx, job); err != nil {
		return err
	}
	result, err := tx.ExecContext(ctx, s.dialect.bind("UPDATE "+s.table+
		" SET done_ms = ?, next_ms = ? WHERE job = ? AND done_ms = ? AND next_ms = ?"),
		to.Done.UnixMilli(), to.Next.UnixMilli(), job, from.Done.UnixMilli(), from.Next.UnixMilli())
	if err != nil {
		return err
	}
	if n, err := result.RowsAffected(); err != nil {
		return err
	} else if n == 0 {
		return sql.ErrNoRows
	}
	_, err = tx.ExecContext(ctx, savepoint)
	return err
}

// lock locks a job's row without waiting, or returns sql.ErrNoRows.
func (s *Store) lock(ctx context.Context, tx *sql.Tx, job string) error {
	if s.dialect == SQLite { // the first write locks the whole database
		return nil
	}
	column, args := "1", []any{job}
	if deadline, ok := ctx.Deadline(); ok && s.dialect == PostgreSQL {
		ms := min(max(time.Until(deadline).Milliseconds(), 1), math.MaxInt32)
		column = "set_config('idle_in_transaction_session_timeout', ?, true)"
		args = []any{fmt.Sprint(ms), job}
	}
	return tx.QueryRowContext(ctx, s.dialect.bind("SELECT "+column+" FROM "+s.table+
		" WHERE job = ? FOR UPDATE SKIP LOCKED"), args...).Scan(new(any))
}

// finish commits the transaction if the job has succeeded and left it open. Commit alone would
// report success after the job has sent ROLLBACK as a statement.
func finish(ctx context.Context, tx *sql.Tx, jobErr error) error {
	_, err := tx.ExecContext(ctx, "RELEASE "+savepoint)
	ended := err != nil && ctx.Err() == nil &&
		(errors.Is(err, sql.ErrTxDone) || strings.Contains(strings.ToLower(err.Error()), "savepoint"))
	switch {
	case ended && jobErr != nil: // the job's error may be the cause, such as a deadlock on MySQL
		return fmt.Errorf("%w (%w)", jobErr, errEnded)
	case ended:
		return errEnded
	case jobErr != nil:
		return jobErr
	case ctx.Err() != nil:
		return fmt.Errorf("sqlcheckpoint: the transaction was rolled back: %w", ctx.Err())
	case err != nil:
		return fmt.Errorf("sqlcheckpoint: the job returned nil, but its transaction has failed;"+
			" check that it returns every SQL error and closes its Rows: %w", err)
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("sqlcheckpoint: commit: %w", err)
	}
	return nil
}
