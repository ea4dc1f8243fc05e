package schedulers

import (
	"cmp"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
)

// An event is one line of a replica's output, or a tick in the database.
type event struct {
	kind    string
	tick    int64 // the scheduled time, in Unix seconds; but see programs.go
	value   int64
	replica *replicaproc.Replica
}

// The kinds of events.
const (
	ready     = "ready"  // the replica has started its scheduler
	lead      = "lead"   // the replica is the leader
	started   = "start"  // a run starts; value is its delay in nanoseconds
	ended     = "end"    // a run has finished
	reported  = "report" // the tick did not run or finish; value counts earlier such ticks
	skipped   = "skip"   // the tick did not run, because another run held the job's lock
	retained  = "retain" // the store has the tick as an unfinished job
	committed = "commit" // the database has the row of a run; such a run has no "end"
)

// A Tally is the outcome of consecutive ticks.
type Tally struct {
	Ticks      int
	Twice      int             // committed or, without a transaction, started more than once
	Repeats    int             // such commits or starts after the first of a tick
	RolledBack int             // runs that started in vain before their tick committed
	Lost       int             // no run finished, and none will follow
	Skipped    int             // lost, because it was skipped
	Silent     int             // lost, and neither skipped nor reported
	Retained   int             // kept in the store for a later retry
	Delays     []time.Duration // of each tick's first run
}

// count tallies the given number of ticks, starting at the tick from.
func count(events []event, from int64, ticks int) Tally {
	seen := map[string]map[int64]int{
		started: {}, ended: {}, skipped: {}, retained: {}, committed: {},
	}
	t, end := Tally{Ticks: ticks}, from+int64(ticks)
	reports, last := new(ticktest.Reports), end-1
	for _, e := range events {
		if e.kind == reported {
			reports.Add(ticktest.Report{At: time.Unix(e.tick, 0), Earlier: int(e.value)})
			last = max(last, e.tick)
		}
		if seen[e.kind] == nil {
			continue
		}
		if e.kind == started && seen[started][e.tick] == 0 && from <= e.tick && e.tick < end {
			t.Delays = append(t.Delays, time.Duration(e.value))
		}
		seen[e.kind][e.tick]++
	}
	lost := func(tick int64) bool {
		return seen[ended][tick]+seen[committed][tick]+seen[retained][tick] == 0
	}
	for tick := last; tick >= from; tick-- { // a report covers the nearest ticks
		at := time.Unix(tick, 0)
		isSkipped := lost(tick) && seen[skipped][tick] > 0
		silent := lost(tick) && !isSkipped && !reports.Cover(at, false)
		if tick >= end {
			continue
		}
		counted := cmp.Or(seen[committed][tick], seen[started][tick])
		t.Twice += oneIf(counted > 1)
		t.Repeats += max(counted-1, 0)
		t.RolledBack += seen[started][tick] - counted
		t.Lost += oneIf(lost(tick))
		t.Skipped += oneIf(isSkipped)
		t.Silent += oneIf(silent)
		t.Retained += oneIf(seen[retained][tick] > 0)
	}
	return t
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

func (t *Tally) add(other Tally) {
	t.Ticks += other.Ticks
	t.Twice += other.Twice
	t.Repeats += other.Repeats
	t.RolledBack += other.RolledBack
	t.Lost += other.Lost
	t.Skipped += other.Skipped
	t.Silent += other.Silent
	t.Retained += other.Retained
	t.Delays = append(t.Delays, other.Delays...)
}
