package source

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"
)

// A journal is a Host of rows such as "a1": the name a, and the digest 1. It records the changes.
type journal []string

func (*journal) Name(row string) string    { return row[:1] }
func (*journal) Digest(row string) uint64  { return uint64(row[1]) }
func (j *journal) StopInvalid(name string) { j.Stop(name) }
func (j *journal) Stop(name string)        { *j = append(*j, "delete "+name) }
func (*journal) Since(string) time.Time    { return time.Time{} }
func (*journal) HasTicks(string) bool      { return true }
func (*journal) Tags(string) []string      { return nil }
func (*journal) Keep(string)               {}
func (*journal) Deleted(string)            {}
func (*journal) Loaded()                   {}

func (j *journal) Put(row string) error {
	*j = append(*j, "put "+row)
	return nil
}

func TestEarlierCallNeverUndoesALaterOne(t *testing.T) {
	t.Parallel()
	// A call is one read of the source. Calls are numbered in the order in which they began.
	type call struct {
		number uint64
		names  []string // the names that it asks for, or nil for a load of all rows
		rows   []string
	}
	load := func(number uint64, rows ...string) call { return call{number: number, rows: rows} }
	readA := func(number uint64, rows ...string) call {
		return call{number: number, names: []string{"a"}, rows: rows}
	}
	for _, c := range []struct {
		name  string
		calls []call // in the order in which they end
		want  []string
	}{
		{
			name:  "calls in order apply only changes, and only to the names that they ask for",
			calls: []call{load(1, "a1"), load(2, "a1"), readA(3, "a2", "b1"), load(4)},
			want:  []string{"put a1", "put a2", "delete a"},
		},
		{
			name:  "a slow load does not undo an edit",
			calls: []call{load(1, "a1"), readA(3, "a2"), load(2, "a1")},
			want:  []string{"put a1", "put a2"},
		},
		{
			name:  "a slow load does not restore a deleted row",
			calls: []call{load(1, "a1"), readA(3), load(2, "a1")},
			want:  []string{"put a1", "delete a"},
		},
		{
			name:  "a slow read of one name does not restore a deleted row",
			calls: []call{load(1, "a1"), load(3), readA(2, "a1")},
			want:  []string{"put a1", "delete a"},
		},
		{
			name:  "a slow load does not delete a new row",
			calls: []call{readA(2, "a1"), load(1)},
			want:  []string{"put a1"},
		},
		{
			name:  "a duplicate row stops its job until a later call finds only one",
			calls: []call{load(1, "a1"), load(2, "a1", "a1"), readA(3, "a1")},
			want:  []string{"put a1", "delete a", "put a1"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var got journal
			f := NewFollower(Config[string]{Host: &got, Logger: slog.New(slog.DiscardHandler)})
			for _, call := range c.calls {
				f.table.apply(context.Background(), call.number, call.names, call.rows)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got the changes %q, want %q", got, c.want)
			}
		})
	}
}
