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
	done, peer := make(chan error, 1), f.peer()
	go func() {
		done <- peer.store.Advance(ctx, "job", point(1), point(2), func(ctx context.Context) error {
			_, err := jobTx(ctx).ExecContext(ctx, "SELECT pg_sleep(600)")
			return err
		})
	}()
	eventually(f.T, func() error {
		const sleeping = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
		return f.db.QueryRow(sleeping).Scan(new(int))
	})
	cancel()
	f.wantError(<-done, "")
	eventually(f.T, func() error { return f.advance("job", f.write) })
}
