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
	_, err := New(nil, Config{Table: "a b", Isolation: -1, Begin: func() {}})
	for _, want := range []string{"database is nil", "Dialect", "Table", "Isolation", "Begin"} {
		if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %q", err, want)
		}
	}
}

func TestNewChecksBegin(t *testing.T) {
	t.Parallel()
	type named beginFunc
	begin := func(context.Context) (context.Context, Transaction, error) { return nil, nil, nil }
	for i, tc := range []struct {
		config Config
		want   error
	}{
		{Config{Begin: begin}, nil},
		{Config{Begin: named(begin)}, nil},
		{Config{Begin: named(nil), Isolation: sql.LevelSerializable}, nil},
		{Config{Begin: begin, Isolation: sql.LevelSerializable}, redlock.ErrInvalid},
		{Config{Begin: "BEGIN"}, redlock.ErrInvalid},
	} {
		tc.config.Dialect = MySQL
		if _, err := New(new(sql.DB), tc.config); !errors.Is(err, tc.want) {
			t.Errorf("case %d: got %v, want %v", i, err, tc.want)
		}
	}
}

func TestNewRefusesIsolationLevelsThatTheDatabaseLacks(t *testing.T) {
	t.Parallel()
	for dialect, lacks := range map[Dialect][]sql.IsolationLevel{
		PostgreSQL: {sql.LevelWriteCommitted, sql.LevelLinearizable},
		MySQL:      {sql.LevelWriteCommitted, sql.LevelSnapshot, sql.LevelLinearizable},
		SQLite:     nil,
	} {
		for level := range sql.LevelLinearizable + 1 {
			_, err := New(new(sql.DB), Config{Dialect: dialect, Isolation: level})
			if want := slices.Contains(lacks, level); errors.Is(err, redlock.ErrInvalid) != want {
				t.Errorf("%s, %v: got %v, want a refusal: %t", dialects[dialect].name, level, err, want)
			}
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
		synctest.Sleep(time.Second)
		if want := []time.Duration{0, 0, 5, 2, 10, 10, 20}; !slices.Equal(waited, want) {
			t.Errorf("callers waited %v, want %v", waited, want)
		}
	})
}
