package roster

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A Sighting is what a peek has found out about a tick.
type Sighting struct {
	// Owner is the owner token of the claim that has taken the tick. It is set only if a node has
	// the tick's result, or a majority has the same record.
	Owner   string
	State   string        // of the record; with a result, only StateSkip, StatePause or ""
	Outcome string        // of the result; "" if there is none
	LockTTL time.Duration // above 0 if the claim's replica has the run lock on a majority

	failed  bool                   // too few nodes have answered
	records []jobscript.TickRecord // one for each node that has answered
	locked  int                    // how many of them have the run lock of their record's replica
}

// Failed reports whether too few nodes have answered.
func (s *Sighting) Failed() bool { return s.failed }

// Unrecorded reports whether no node that was asked has a record or a result of the tick.
func (s *Sighting) Unrecorded() bool {
	return s.Owner == "" && s.count(jobscript.TickRecord{}) == len(s.records)
}

// Peek reads ticks and their run locks, at a small part of the cost of reading their jobs. It
// blocks for about NodeTimeout if the nodes do not answer, or until ctx ends.
func Peek(ctx context.Context, store *jobstore.Store, ticks []jobstore.TickID) []Sighting {
	return peeker{store: store, patience: maxTurn, locks: true}.peek(ctx, ticks)
}

// A peeker asks one node after another, in random order, and only about the ticks that are still in
// doubt. One node is usually enough for a run that has ended.
type peeker struct {
	store    *jobstore.Store
	patience time.Duration // for a node whose answer a majority does not need
	locks    bool
}

// maxConcurrentPeeks is how many calls one peek has in flight.
const maxConcurrentPeeks = 4

func (p peeker) peek(ctx context.Context, ticks []jobstore.TickID) []Sighting {
	seen := make([]Sighting, len(ticks))
	calls := make(chan struct{}, maxConcurrentPeeks)
	var wg sync.WaitGroup
	for from := 0; from < len(ticks); from += jobscript.MaxPeeks {
		to := min(from+jobscript.MaxPeeks, len(ticks))
		calls <- struct{}{}
		wg.Go(func() {
			p.askNodes(ctx, ticks[from:to], seen[from:to])
			<-calls
		})
	}
	wg.Wait()
	return seen
}

// askNodes fills in seen, which has one element for each tick.
func (p peeker) askNodes(ctx context.Context, ticks []jobstore.TickID, seen []Sighting) {
	majority := p.store.Nodes().Quorum()
	spare := p.store.Nodes().Len() - majority
	for _, node := range rand.Perm(p.store.Nodes().Len()) {
		var ask []jobstore.TickID
		var open []*Sighting
		for i := range seen {
			if s := &seen[i]; s.inDoubt() {
				ask = append(ask, ticks[i])
				open = append(open, s)
			}
		}
		if len(ask) == 0 || ctx.Err() != nil {
			return
		}
		peeks, err := p.askNode(ctx, node, ask, spare > 0)
		if err != nil {
			spare--
			if spare < 0 {
				for _, s := range open {
					s.failed = true
				}
				return
			}
		}
		for i, peek := range peeks {
			open[i].add(peek, majority)
		}
	}
}

func (p peeker) askNode(
	ctx context.Context, node int, ticks []jobstore.TickID, canSkip bool,
) ([]jobscript.Peek, error) {
	if canSkip {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.patience)
		defer cancel()
	}
	return p.store.Peek(ctx, node, ticks, p.locks)
}

// inDoubt reports whether another node should be asked. A commit goes to all nodes that vote, so a
// tick that two nodes lack is probably not taken.
func (s *Sighting) inDoubt() bool {
	return s.Owner == "" && s.count(jobscript.TickRecord{}) < 2
}

func (s *Sighting) count(record jobscript.TickRecord) (n int) {
	for _, r := range s.records {
		if r == record {
			n++
		}
	}
	return n
}

// add takes in one node's answer.
func (s *Sighting) add(p jobscript.Peek, majority int) {
	if result := p.Result; result.Owner != "" {
		s.Owner = result.Owner
		s.Outcome = result.Outcome
		if result.Outcome == jobscript.OutcomeSkip && result.Err == jobscript.StatePause {
			s.State = jobscript.StatePause
		} else if result.Outcome == jobscript.OutcomeSkip {
			s.State = jobscript.StateSkip
		}
		return
	}
	s.records = append(s.records, p.Record)
	isLocked := p.Holder != "" && vote.Identity(p.Holder) == vote.Identity(p.Record.Owner)
	if isLocked {
		s.locked++
	}
	if s.count(p.Record) >= majority {
		s.Owner = p.Record.Owner
		s.State = p.Record.State
		if isLocked && s.locked >= majority { // see ledger.Snapshot.RunLockHolder
			s.LockTTL = p.LockTTL
		}
	}
}
