package sqlcheckpoint

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"math"
	"time"
)

// A session is an open transaction on one kind of database.
type session interface {
	ender
	// move replaces the checkpoint. It returns sql.ErrNoRows if the checkpoint is locked, is missing
	// or differs from the expected one. After any error, the caller must roll back.
	move(context.Context, move) error
}

// An ender ends a transaction, so that the pool gets the connection back unchanged or not at all.
// The caller calls either commit or rollback, once.
type ender interface {
	tx() Transaction
	commit() error
	// rollback gets the job's context. If that has ended, the job may still be running.
	rollback(context.Context)
}

// A plainTx has changed nothing that outlasts it.
type plainTx struct{ inner Transaction }

func (p plainTx) tx() Transaction          { return p.inner }
func (p plainTx) commit() error            { return p.inner.Commit() }
func (p plainTx) rollback(context.Context) { _ = p.inner.Rollback() }

// A guard changes a connection, so that writes after a rollback do not commit by themselves. MySQL
// and SQLite roll back on some errors, and a job that ignores such an error would write twice. A
// guard returns the statement that undoes its change.
type guard func(context.Context, *sql.Conn) (undo string, err error)

// A guardedTx keeps its connection out of the pool until the guard is undone.
type guardedTx struct {
	ctx   context.Context
	conn  *sql.Conn
	inner *sql.Tx
	undo  string
}

func beginGuarded(
	ctx context.Context, db *sql.DB, options *sql.TxOptions, guard guard,
) (*guardedTx, error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	g := &guardedTx{ctx: ctx, conn: conn}
	if g.undo, err = guard(ctx, conn); err == nil {
		// Package sql must not close conn in the background while release uses it.
		g.inner, err = conn.BeginTx(context.WithoutCancel(ctx), options)
	}
	if err != nil {
		g.release(err)
		return nil, err
	}
	return g, nil
}

func (g *guardedTx) tx() Transaction { return g.inner }

func (g *guardedTx) commit() error {
	err := g.inner.Commit()
	g.release(err)
	return err
}

func (g *guardedTx) rollback(context.Context) { g.release(g.inner.Rollback()) }

// release returns the connection to the pool. After an error it closes the connection instead,
// because the transaction may still be open, and undoing the guard could commit it.
func (g *guardedTx) release(err error) {
	if err == nil {
		_, err = g.conn.ExecContext(g.ctx, g.undo)
	}
	if err != nil {
		_ = g.conn.Raw(func(any) error { return driver.ErrBadConn })
	}
	_ = g.conn.Close()
}

// execRow runs a statement, and returns sql.ErrNoRows if it has affected no row.
func execRow(ctx context.Context, tx Transaction, statement string, args ...any) error {
	result, err := tx.ExecContext(ctx, statement, args...)
	if err != nil {
		return err
	}
	n, err := result.RowsAffected()
	if err == nil && n == 0 {
		return sql.ErrNoRows
	}
	return err
}

// timeLeft returns the units until the deadline of ctx, as a value for a server's timeout.
func timeLeft(ctx context.Context, unit time.Duration) int64 {
	deadline, ok := ctx.Deadline()
	if !ok {
		return math.MaxInt32
	}
	return int64(min(max(time.Until(deadline)/unit, 0)+1, math.MaxInt32))
}
