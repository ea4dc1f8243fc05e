package lists

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A kind says what one node has.
type kind uint8

const (
	hasWrite    kind = 1 << iota
	isOlder          // its dataset began before the write, or before the tick was due
	hasSchedule      // it has stored the job's schedule since before the tick
	kinds
)

// A view is what a client with one list can find on the nodes.
type view struct {
	write Write
	size  uint8        // of the list
	nodes [kinds]uint8 // how many of the nodes that the client uses are of each kind
}

// An oracle remembers which views let a client overlook the write.
type oracle map[view]bool

// overlooks reports whether a client overlooks the write if it reaches a suitable majority.
func (o oracle) overlooks(v view) bool {
	found, known := o[v]
	if !known {
		found = v.tryMajorities(nil, 0)
		o[v] = found
	}
	return found
}

// tryMajorities adds every choice of the nodes of kind k and later kinds to those reached.
func (v view) tryMajorities(reached []kind, k kind) bool {
	if k == kinds {
		return len(reached) >= vote.Majority(int(v.size)) && v.overlookedBy(reached)
	}
	for range v.nodes[k] + 1 {
		if v.tryMajorities(reached, k+1) {
			return true
		}
		reached = append(reached, k)
	}
	return false
}

// overlookedBy reports whether a client overlooks the write if exactly these nodes answer.
func (v view) overlookedBy(reached []kind) bool {
	notOurs := func(string) bool { return false }
	switch v.write {
	case Lock, Token:
		return !slices.ContainsFunc(reached, func(k kind) bool {
			return k&hasWrite != 0 || k&isOlder == 0
		})
	case Pause:
		return !slices.ContainsFunc(reached, func(k kind) bool { return k&hasWrite != 0 })
	case Tick:
		var reads []vote.Read
		for _, r := range v.read(reached) {
			reads = append(reads, r.Read)
		}
		verdict, _, _ := vote.DecideTick(reads, notOurs)
		return verdict == vote.TickFree
	}
	return ledger.DecideLate(v.read(reached), notOurs) == ledger.LateMissed
}

// read returns the tick's records as a claim reads them. The run has no result yet, which is the
// worst case.
func (v view) read(reached []kind) []ledger.LateRead {
	const before, due, after = 1000, 2000, 3000 // in ms
	jobs := make([]*jobscript.Job, v.size)
	for i, k := range reached {
		j := &jobscript.Job{Since: after * time.Millisecond, ScheduleSince: after}
		if k&isOlder != 0 {
			j.Since = before * time.Millisecond
		}
		if k&hasSchedule != 0 {
			j.ScheduleSince = before
		}
		if k&hasWrite != 0 {
			record := jobscript.TickRecord{Fencing: 1, State: jobscript.StateOnce, Owner: "writer"}
			j.Ticks = []jobscript.Tick{{At: due, Record: record}}
		}
		jobs[i] = j
	}
	snapshot := ledger.NewSnapshot(jobs)
	snapshot.TrustRestored = v.write == Restored
	return snapshot.Tick(due, 1<<len(reached)-1)
}
