package sqlcheckpoint

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"time"
)

// A Transaction is what Config.Begin returns. A *sql.Tx is one, and MySQL needs that type or one
// that embeds it. Any other type must roll back by itself when the context of Begin ends, and
// report the number of rows of a SELECT as RowsAffected.
type Transaction interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	Commit() error
	Rollback() error
}

// An sqlTx is a *sql.Tx or embeds one, so it is safe for concurrent use.
type sqlTx interface {
	Transaction
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

type beginFunc = func(context.Context) (context.Context, Transaction, error)

// beginFunc validates c.Begin. It returns nil for the default.
func (c Config) beginFunc() (*beginFunc, error) {
	var begin beginFunc
	switch got, want := reflect.ValueOf(c.Begin), reflect.TypeOf(begin); {
	case c.Begin != nil && !got.CanConvert(want):
		return nil, fmt.Errorf("Config.Begin is a %T: use a %T", c.Begin, begin)
	case c.Begin == nil || got.IsNil():
		return nil, nil
	case c.Isolation != sql.LevelDefault:
		return nil, errors.New("remove Config.Isolation, and choose the level in Config.Begin")
	default:
		begin = got.Convert(want).Interface().(beginFunc)
		return &begin, nil
	}
}

// begin starts a transaction. The caller must end it, and abort it when ctx ends.
func (s *Store) begin(ctx context.Context) (*transaction, error) {
	// If package sql saw the end of ctx, it would roll back in the background, and the watchdog
	// could not know whether that hangs.
	detached, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	values, session, err := s.openSession(withDeadlineOf{detached, ctx})
	if err != nil {
		cancel()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, err
	}
	jobCtx := withValuesOf{ctx, context.WithoutCancel(values)}
	return &transaction{
		session: session, cancel: cancel, jobCtx: context.WithValue(jobCtx, txKey{}, session.tx()),
	}, nil
}

// openSession begins a transaction, and returns a context with the values for its job.
func (s *Store) openSession(ctx context.Context) (context.Context, session, error) {
	options := &sql.TxOptions{Isolation: s.isolation}
	switch {
	case s.custom != nil:
		return s.openCustomSession(ctx)
	case s.dialect == MySQL:
		tx, err := beginGuarded(ctx, s.db, options, guardMySQL)
		return ctx, &mysqlSession{ender: tx}, err
	case s.dialect == SQLite:
		tx, err := beginGuarded(ctx, s.db, options, guardSQLite)
		return ctx, sqliteSession{ender: tx, guarded: true}, err
	}
	tx, err := s.db.BeginTx(ctx, options)
	return ctx, postgresSession{plainTx{tx}}, err
}

func (s *Store) openCustomSession(ctx context.Context) (context.Context, session, error) {
	values, tx, err := (*s.custom)(ctx)
	switch {
	case err != nil:
		return nil, nil, err
	case tx == nil || tx == (*sql.Tx)(nil):
		return nil, nil, errors.New("Config.Begin returned neither a Transaction nor an error")
	case values == nil:
		_ = tx.Rollback()
		return nil, nil, errors.New("Config.Begin returned a nil context; return the one that it got")
	case s.dialect == MySQL:
		guarded, err := guardCustomMySQL(ctx, tx)
		return values, &mysqlSession{ender: guarded}, err
	case s.dialect == SQLite:
		return values, sqliteSession{ender: plainTx{tx}}, nil
	}
	return values, postgresSession{plainTx{tx}}, nil
}

// withDeadlineOf is a context that reports the deadline of another.
type withDeadlineOf struct {
	context.Context
	other context.Context
}

func (c withDeadlineOf) Deadline() (time.Time, bool) { return c.other.Deadline() }

// withValuesOf is a context that prefers the values of another.
type withValuesOf struct {
	context.Context
	other context.Context
}

func (c withValuesOf) Value(key any) any {
	if value := c.other.Value(key); value != nil {
		return value
	}
	return c.Context.Value(key)
}
