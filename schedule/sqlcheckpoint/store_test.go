package sqlcheckpoint

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// The tests that need a driver are in integration/checkpoints.

func TestNewNamesEachInvalidField(t *testing.T) {
	t.Parallel()
	_, err := New(nil, Config{Table: "a b", Isolation: -1})
	for _, want := range []string{"database is nil", "Dialect", "Table", "Isolation"} {
		if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %q", err, want)
		}
	}
}

func TestNewRejectsOddTableNames(t *testing.T) {
	t.Parallel()
	for _, table := range []string{
		"t; DROP TABLE t", `"t"`, "t`", "t\n", "t?", "a-b", "a.b.c", ".t", "t.", "1t", "é",
		strings.Repeat("t", 64),
	} {
		_, err := New(new(sql.DB), Config{Dialect: SQLite, Table: table})
		if !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("%q: got %v, want ErrInvalid", table, err)
		}
	}
}

func TestSchemaQuotesTheTable(t *testing.T) {
	t.Parallel()
	for dialect, want := range map[Dialect]string{
		PostgreSQL: `"app"."order"`, MySQL: "`app`.`Order`", SQLite: `"app"."Order"`,
	} {
		s, err := New(new(sql.DB), Config{Dialect: dialect, Table: "app.Order"})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Schema(); !strings.Contains(got, want) {
			t.Errorf("got %s, want the table %s", got, want)
		}
	}
}

func TestGateAdmitsInOrderAndSkipsCallersThatGaveUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g, began := newGate(func() int { return 2 }), time.Now()
		patience := []time.Duration{99, 99, 5, 2, 99, 99, 99}
		waited := make([]time.Duration, len(patience))
		for i := range patience {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), patience[i])
				defer cancel()
				err := g.enter(ctx)
				if waited[i] = time.Since(began); err == nil {
					time.Sleep(10 * time.Nanosecond)
					g.leave()
				}
			}()
			synctest.Wait()
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if want := []time.Duration{0, 0, 5, 2, 10, 10, 20}; !slices.Equal(waited, want) {
			t.Errorf("callers waited %v, want %v", waited, want)
		}
	})
}
