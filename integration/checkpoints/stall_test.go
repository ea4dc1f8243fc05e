package checkpoints

import (
	"context"
	"database/sql"
	"runtime"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// A frozenContext has a deadline that never ends it, as in a process that was stopped.
type frozenContext struct {
	context.Context
	timeout time.Duration
}

func (c frozenContext) Deadline() (time.Time, bool) { return time.Now().Add(c.timeout), true }

// wantTakeover freezes a tick of f, and waits until another replica has committed it.
func (f *fixture) wantTakeover(timeout time.Duration) {
	resume, peer := f.stall(frozenContext{f.Context(), timeout}, "job"), f.peer()
	eventually(f.T, func() error { return peer.advance("job", f.write) })
	f.wantError(resume(), "transaction has failed")
	peer.want(point(2), 1)
}

func testIdleTimeout(f *fixture) { f.wantTakeover(3 * time.Second) }

func testStricterTimeout(f *fixture) {
	f.limit(1)
	if f.dialect == sqlcheckpoint.MySQL {
		f.exec("SET wait_timeout = 3")
	} else {
		f.exec("SET idle_in_transaction_session_timeout = '3s'")
	}
	f.wantTakeover(time.Hour)
}

// startLongStatement starts a tick whose statement takes ten minutes, unless the server ends it. It
// returns when the statement runs.
func (f *fixture) startLongStatement(ctx context.Context, other *sql.DB) {
	statement := "SELECT pg_sleep(600)"
	running := "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
	if f.dialect == sqlcheckpoint.MySQL {
		statement = "SELECT sum(sleep(1)) FROM seq_1_to_600"
		running = "SELECT 1 FROM information_schema.processlist WHERE state = 'User sleep'"
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		f.wantError(f.store.Advance(ctx, "job", point(1), point(2), func(ctx context.Context) error {
			_, err := jobTx(ctx).ExecContext(ctx, statement)
			return err
		}), "")
	}()
	f.Cleanup(func() { <-done })
	eventually(f.T, func() error {
		select {
		case <-done: // on a busy machine, a timeout can come before the first look
			return nil
		default:
			return other.QueryRow(running).Scan(new(int))
		}
	})
}

func testFrozenStatement(f *fixture) {
	peer := f.peer()
	f.startLongStatement(frozenContext{f.Context(), 2 * time.Second}, peer.db)
	eventually(f.T, func() error { return peer.advance("job", f.write) })
}

// The replica's socket closes, and its driver cannot ask the server to cancel the statement.
func testDeadStatement(f *fixture) {
	if runtime.GOOS != "linux" {
		missing.Skip(f, "the store sets client_connection_check_interval only on Linux")
	}
	peer, r := f.peer(), startRelay(f, f.server)
	f.url = r.url
	f.limit(1)
	f.startLongStatement(f.Context(), peer.db)
	r.close()
	eventually(f.T, func() error { return peer.advance("job", f.write) })
}

func testFrozenReader(f *fixture) {
	if runtime.GOOS != "linux" {
		missing.Skip(f, "tcp_user_timeout needs Linux")
	}
	frozen := frozenContext{f.Context(), 3 * time.Second}
	err := f.peer().store.Advance(frozen, "job", point(1), point(2), func(ctx context.Context) error {
		rows, err := jobTx(ctx).(*sql.Tx).Query("SELECT repeat('x', 9999), generate_series(1, 99999)")
		must(f.T, err)
		eventually(f.T, func() error { return f.advance("job", f.write) })
		return rows.Close()
	})
	f.wantError(err, "")
	f.want(point(2), 1)
}

// The replies stop at one statement of a tick, and the context ends then.
func testSilentConnection(f *fixture) {
	for _, request := range []string{
		"^.{0,5}(begin|start transaction)", "_writes", "release savepoint", "^.{0,5}commit",
	} {
		f.Run(request, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, f.server)
			r := startRelay(t, f.server)
			defer r.close()
			f.url = r.url
			f.limit(1)
			ctx, cancel := context.WithCancel(f.ctx)
			defer cancel()
			r.silenceAt(request, cancel)
			done := make(chan error, 1)
			go func() { done <- f.store.Advance(ctx, "job", point(1), point(2), f.write) }()
			select {
			case err := <-done:
				f.wantError(err, "")
			case <-f.ctx.Done():
				t.Error("Advance still waits for the reply")
			}
		})
	}
}

func testSlowQuery(f *fixture) {
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	f.peer().startLongStatement(ctx, f.db)
	cancel()
	eventually(f.T, func() error { return f.advance("job", f.write) })
}
