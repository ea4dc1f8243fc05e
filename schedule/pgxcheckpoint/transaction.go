package pgxcheckpoint

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

type txKey struct{}

// Tx returns the transaction of the tick that got ctx. It returns nil unless the job has
// schedule.WithExactlyOnce and its Scheduler has a store of this package.
//
// Do not commit the transaction or roll it back: return nil or an error from the job. Nested
// transactions are allowed. When the job's context ends, the connection is closed.
func Tx(ctx context.Context) pgx.Tx {
	tx, _ := ctx.Value(txKey{}).(pgx.Tx)
	return tx
}

// A transaction implements sqlcheckpoint.Transaction.
type transaction struct {
	ctx       context.Context
	conn      *pgxpool.Conn
	tx        pgx.Tx
	stopWatch func() bool // false if the end of ctx has taken conn from the pool
}

func begin(
	ctx context.Context, pool *pgxpool.Pool, options pgx.TxOptions,
) (context.Context, sqlcheckpoint.Transaction, error) {
	conn, err := pool.Acquire(ctx)
	if err != nil {
		return nil, nil, err
	}
	tx, err := conn.BeginTx(ctx, options)
	if err != nil {
		conn.Release()
		return nil, nil, err
	}
	// pgx keeps a transaction open when its context ends, so a job that hangs would keep its
	// checkpoint and its place in the pool. Only the socket is safe to use beside the job.
	socket := tx.Conn().PgConn().Conn()
	stopWatch := context.AfterFunc(ctx, func() {
		conn.Hijack()
		_ = socket.Close()
	})
	return context.WithValue(ctx, txKey{}, tx), &transaction{ctx, conn, tx, stopWatch}, nil
}

func (t *transaction) ExecContext(
	ctx context.Context, query string, args ...any,
) (sql.Result, error) {
	tag, err := t.tx.Exec(ctx, query, args...)
	if errors.Is(err, pgx.ErrTxClosed) {
		err = sql.ErrTxDone
	}
	return driver.RowsAffected(tag.RowsAffected()), err
}

func (t *transaction) Commit() error {
	defer t.release()
	return t.tx.Commit(t.ctx)
}

func (t *transaction) Rollback() error {
	defer t.release()
	return t.tx.Rollback(t.ctx)
}

// release gives up the connection. The store ends a transaction only once.
func (t *transaction) release() {
	if t.stopWatch() {
		t.conn.Release()
	} else {
		_ = t.tx.Conn().Close(t.ctx)
	}
}
