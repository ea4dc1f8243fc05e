package checkpoints

import (
	"context"
	"crypto/rand"
	"database/sql"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

type checkpoints = map[string]schedule.Checkpoint

// A fixture is one replica's store, with its own tables. The checkpoint of "job" is point(1).
type fixture struct {
	*testing.T
	server
	ctx    context.Context
	store  schedule.CheckpointStore
	db     *sql.DB       // nil for the in-memory store
	pool   *pgxpool.Pool // beneath db, for pgxcheckpoint
	table  string
	writes *atomic.Int32 // of the in-memory store
}

func newFixture(t *testing.T, s server) *fixture {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	f := &fixture{T: t, server: s, ctx: ctx, table: "t" + rand.Text(), writes: new(atomic.Int32)}
	if s.driver == "" {
		f.store = checkpointtest.New()
	} else {
		must(t, f.connect(defaultConnections).CreateTable(ctx))
		f.exec("CREATE TABLE " + f.table + "_writes (n INT)")
	}
	f.load(checkpoints{"job": point(1)})
	return f
}

// defaultConnections is more than any test needs.
const defaultConnections = 20

// limit replaces the pool and the store, so that the replica has n connections.
func (f *fixture) limit(n int) {
	if f.db != nil {
		f.connect(n)
	}
}

// peer returns another replica, with its own pool.
func (f *fixture) peer() *fixture {
	peer := *f
	peer.limit(defaultConnections)
	return &peer
}

func point(n int) schedule.Checkpoint {
	done := time.UnixMilli(1767225600000 + int64(n)).UTC()
	return schedule.Checkpoint{Done: done, Next: done.AddDate(6974, 0, 0)}
}

func (f *fixture) exec(statement string) {
	f.Helper()
	_, err := f.db.ExecContext(f.ctx, statement)
	must(f.T, err)
}

func (f *fixture) load(initial checkpoints) checkpoints {
	f.Helper()
	found, err := f.store.Load(f.ctx, initial)
	if err != nil {
		f.Error(err)
	}
	return found
}

// advance moves a checkpoint from point(1) to point(2).
func (f *fixture) advance(job string, work func(context.Context) error) error {
	return f.store.Advance(f.ctx, job, point(1), point(2), work)
}

// write is a job's work.
func (f *fixture) write(ctx context.Context) error {
	if f.db == nil {
		return checkpointtest.OnCommit(ctx, func() { f.writes.Add(1) })
	}
	_, err := jobTx(ctx).ExecContext(ctx, "INSERT INTO "+f.table+"_writes VALUES (1)")
	return err
}

func (f *fixture) unwantedWork(context.Context) error {
	f.Error("work was called")
	return nil
}

// stall opens a transaction that writes and then ignores ctx. resume lets it try to commit.
func (f *fixture) stall(ctx context.Context, job string) (resume func() error) {
	stalled, resumed, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	go func() {
		done <- f.store.Advance(ctx, job, point(1), point(2), func(ctx context.Context) error {
			err := f.write(ctx)
			close(stalled)
			<-resumed
			return err
		})
	}()
	select {
	case <-stalled:
	case err := <-done:
		f.Fatal(err)
	}
	resume = sync.OnceValue(func() error { close(resumed); return <-done })
	f.Cleanup(func() { _ = resume() })
	return resume
}

func (f *fixture) committedWrites() int {
	n := int(f.writes.Load())
	if f.db != nil {
		must(f.T, f.db.QueryRowContext(f.ctx, "SELECT count(*) FROM "+f.table+"_writes").Scan(&n))
	}
	return n
}

// want checks the checkpoint of "job", and the number of committed writes.
func (f *fixture) want(c schedule.Checkpoint, writes int) {
	f.Helper()
	got, n := f.load(checkpoints{"job": point(0)})["job"], f.committedWrites()
	if got != c || n != writes {
		f.Errorf("got %v and %d writes, want %v and %d", got, n, c, writes)
	}
}

func (f *fixture) wantError(err error, text string) {
	f.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		f.Errorf("got %v, want an error with %q", err, text)
	}
}
