package sqlcheckpoint

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"

	"github.com/quorumlock/quorumlock/redlock"
)

// Config configures a Store.
type Config struct {
	// Dialect is the kind of database. It is required.
	Dialect Dialect

	// Table is "table" or "schema.table". The default is quorumlock_checkpoints. Services with
	// different prefixes in Redis need different tables.
	//
	// Name the schema if a job selects another one, as with SET search_path. Unlike SET LOCAL, that
	// stays on the connection, so later ticks would find no table, or one with other checkpoints.
	Table string

	// Isolation is the level of the jobs' transactions. The default is the database's. A tick
	// commits exactly once at any level.
	Isolation sql.IsolationLevel

	// Begin gives jobs the transaction of a library such as sqlx or bun. It is nil, or a
	//
	//	func(context.Context) (context.Context, Transaction, error)
	//
	// that begins a transaction on the Store's database. The job's context has the values of the
	// returned one, so put your own transaction there. The function also chooses the isolation
	// level: leave Isolation unset. New checks the type, because with a field of a function type,
	// Configs could not be compared.
	Begin any
}

// A Store is a schedule.CheckpointStore. It is safe for concurrent use, and needs no Close.
type Store struct {
	db        *sql.DB
	dialect   Dialect
	table     string // quoted
	isolation sql.IsolationLevel
	custom    *beginFunc // Config.Begin, or nil
	gate      *gate
}

// tableName allows 63 bytes, because PostgreSQL silently cuts a longer name.
var tableName = regexp.MustCompile(`^([A-Za-z_]\w{0,62}\.)?[A-Za-z_]\w{0,62}$`)

// New returns a Store on db, which must lead to the primary database. New does not contact the
// database. Its error matches redlock.ErrInvalid.
func New(db *sql.DB, c Config) (*Store, error) {
	c.Table = cmp.Or(c.Table, "quorumlock_checkpoints")
	var errs []error
	if db == nil {
		errs = append(errs, errors.New("the database is nil"))
	}
	if _, ok := dialects[c.Dialect]; !ok {
		errs = append(errs, errors.New("set Config.Dialect to PostgreSQL, MySQL or SQLite"))
	}
	if !tableName.MatchString(c.Table) {
		errs = append(errs, fmt.Errorf("Config.Table is %.80q: use table or schema.table, each of at"+
			" most 63 ASCII letters, digits and underscores, and not starting with a digit", c.Table))
	}
	if c.Isolation < sql.LevelDefault || c.Isolation > sql.LevelLinearizable {
		errs = append(errs,
			fmt.Errorf("Config.Isolation is %d: use a level of package sql", c.Isolation))
	}
	custom, err := c.beginFunc()
	if err != nil {
		errs = append(errs, err)
	}
	if errs != nil {
		return nil, fmt.Errorf("sqlcheckpoint: New: %w: %w", redlock.ErrInvalid, errors.Join(errs...))
	}
	s := &Store{
		db: db, dialect: c.Dialect, table: c.Dialect.quoteTable(c.Table), isolation: c.Isolation,
		custom: custom,
	}
	s.gate = newGate(func() int { return cmp.Or(s.MaxTransactions(), math.MaxInt) })
	return s, nil
}

// Schema returns the statement that creates the table unless it exists. Copy it into a migration,
// or call CreateTable. The table has one row for each job, with times in Unix milliseconds.
func (s *Store) Schema() string {
	return fmt.Sprintf("CREATE TABLE IF NOT EXISTS %s (job %s PRIMARY KEY,"+
		" done_ms BIGINT NOT NULL, next_ms BIGINT NOT NULL)%s",
		s.table, dialects[s.dialect].jobType, dialects[s.dialect].engine)
}

// CreateTable creates the table unless it exists, in which case it needs no privilege to create
// one. Several replicas may call it at once. It blocks until the database answers or ctx ends.
func (s *Store) CreateTable(ctx context.Context) error {
	_, err := s.db.ExecContext(ctx, s.Schema())
	if err == nil {
		return nil
	}
	// Despite IF NOT EXISTS, the statement fails without the privilege, on a standby, and on
	// PostgreSQL if a concurrent statement commits the table first.
	if s.accepts(ctx, dialects[s.dialect].probe) && s.hasTable(ctx) {
		return nil
	}
	return cmp.Or(s.dialectError(ctx, err),
		fmt.Errorf("sqlcheckpoint: cannot create table %s: %w", s.table, err))
}

// MaxTransactions returns how many ticks the Store runs at once, or 0 if there is no limit.
// A Scheduler starts no more ticks than that. The limit is half of the pool, so that the source,
// the service, and jobs that also query the pool still get connections.
//
// Except on SQLite, Skip and changes of a schedule do not count. One manual run or rerun may exceed
// the limit, if that leaves a connection free.
func (s *Store) MaxTransactions() int {
	pool := s.db.Stats().MaxOpenConnections
	if pool == 1 || s.dialect == SQLite {
		return 1
	}
	return pool / 2
}

// explain wraps the error of one of the Store's own statements, and says whether the dialect or the
// table is wrong. It asks the database, because each driver has its own error types. The caller
// must not hold a connection.
func (s *Store) explain(ctx context.Context, action string, err error) error {
	switch {
	case !s.accepts(ctx, "SELECT 1"): // the database is down, or ctx has ended
	case !s.accepts(ctx, dialects[s.dialect].probe):
		if wrong := s.dialectError(ctx, err); wrong != nil {
			return wrong
		}
	case !s.hasTable(ctx) && ctx.Err() == nil:
		return s.tableError(err)
	case hasSQLState(err, undefinedTable): // only the connection of err has another search_path
		return s.tableError(err)
	}
	return fmt.Errorf("sqlcheckpoint: cannot %s: %w", action, err)
}

// tableError wraps the error of a statement that has not found the table. If a job has selected
// its tenant's schema, creating a second table there would repeat ticks.
func (s *Store) tableError(err error) error {
	advice := "create it with Store.CreateTable or Store.Schema"
	if !strings.Contains(s.table, ".") {
		advice += dialects[s.dialect].otherSchema
	}
	return fmt.Errorf("sqlcheckpoint: cannot read table %s; %s: %w", s.table, advice, err)
}

// dialectError wraps err if the database has another dialect than the Store. Otherwise it is nil.
func (s *Store) dialectError(ctx context.Context, err error) error {
	own := dialects[s.dialect]
	for _, other := range dialects {
		if other != own && s.accepts(ctx, other.probe) {
			return fmt.Errorf("sqlcheckpoint: Config.Dialect is %s, but the database needs %s: %w",
				own.name, other.name, err)
		}
	}
	return nil
}

func (s *Store) hasTable(ctx context.Context) bool {
	return s.accepts(ctx,
		"SELECT count(job) + count(done_ms) + count(next_ms) FROM "+s.table+" WHERE 1 = 0")
}

func (s *Store) accepts(ctx context.Context, query string) bool {
	return s.db.QueryRowContext(ctx, query).Scan(new(any)) == nil
}
