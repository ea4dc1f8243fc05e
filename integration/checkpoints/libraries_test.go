package checkpoints

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/jmoiron/sqlx"

	"github.com/quorumlock/quorumlock/schedule/pgxcheckpoint"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// A library begins the transactions of a store. The zero value is database/sql.
type library int

const (
	withSQLX library = iota + 1 // through Config.Begin
	withPgx                     // through pgxcheckpoint
)

type (
	transaction = sqlcheckpoint.Transaction
	txKey       struct{}
)

// connect gives the fixture a new pool and a new store.
func (f *fixture) connect(connections int) *sqlcheckpoint.Store {
	if f.library == withPgx {
		pool, err := pgxpool.New(f.ctx, fmt.Sprint(f.url, "&pool_max_conns=", connections))
		must(f.T, err)
		db := stdlib.OpenDBFromPool(pool)
		f.Cleanup(func() { must(f.T, db.Close()); pool.Close() })
		f.pool, f.db = pool, db
	} else {
		f.db = f.open(f.T)
		f.db.SetMaxOpenConns(connections)
	}
	return f.configure(sqlcheckpoint.Config{Dialect: f.dialect, Table: f.table})
}

// configure replaces the fixture's store.
func (f *fixture) configure(c sqlcheckpoint.Config) *sqlcheckpoint.Store {
	store, err := f.newStore(c)
	must(f.T, err)
	f.store = store
	return store
}

func (f *fixture) newStore(c sqlcheckpoint.Config) (*sqlcheckpoint.Store, error) {
	switch f.library {
	case withPgx:
		config := pgxcheckpoint.Config{Table: c.Table}
		if c.Isolation != sql.LevelDefault {
			config.Isolation = pgx.TxIsoLevel(strings.ToLower(c.Isolation.String()))
		}
		return pgxcheckpoint.New(f.pool, config)
	case withSQLX:
		db, options := sqlx.NewDb(f.db, f.driver), &sql.TxOptions{Isolation: c.Isolation}
		c.Isolation = sql.LevelDefault
		c.Begin = func(ctx context.Context) (context.Context, transaction, error) {
			tx, err := db.BeginTxx(ctx, options)
			return context.WithValue(ctx, txKey{}, tx), tx, err
		}
	}
	return sqlcheckpoint.New(f.db, c)
}

// jobTx returns a job's transaction, whichever library has begun it.
func jobTx(ctx context.Context) transaction {
	if tx, ok := ctx.Value(txKey{}).(*sqlx.Tx); ok {
		return tx.Tx
	}
	if tx := pgxcheckpoint.Tx(ctx); tx != nil {
		return pgxTx{tx}
	}
	return sqlcheckpoint.Tx(ctx)
}

type pgxTx struct{ tx pgx.Tx }

func (p pgxTx) Commit() error   { return p.tx.Commit(context.Background()) }
func (p pgxTx) Rollback() error { return p.tx.Rollback(context.Background()) }

func (p pgxTx) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	_, err := p.tx.Exec(ctx, query, args...)
	return nil, err
}
