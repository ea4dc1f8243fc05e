package jobstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/nodes/round"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A LastTick is one node's state of an election. Times count from the Unix epoch, and are 0 if they
// are unknown.
type LastTick struct {
	Holder string        // owner token of the lease
	By     string        // owner token of the last ConfirmLease
	Mark   time.Duration // its reading, capped at the node's clock
	Asked  time.Duration // the latest reading, not capped; 0 if only Mark is stored
	Since  time.Duration // the node has lost no tick since then, by its own clock
	Ahead  time.Duration // the local clock is at most this far ahead of the node's
}

// LastTicks reads what quorum.Engine.ConfirmLease has stored, and returns an element for each
// node that answers. It blocks as quorum.Engine.Inspect does.
func (s *Store) LastTicks(ctx context.Context, name string) []LastTick {
	var mu sync.Mutex // guards seen
	var seen []LastTick
	// Ahead needs the time at which each reply arrives.
	parse := func(text string) (script.Reply, error) {
		reply, tick, err := jobscript.ParseLastTick(text)
		if err != nil {
			return reply, err
		}
		last := LastTick{Holder: reply.Holder, By: tick.By, Mark: tick.Mark, Asked: tick.Asked,
			Ahead: s.nodes.Settings().Clock.Now().Wall - reply.Time}
		// Only the restart guard notices lost data. While nodes join, an earlier leader may have
		// had a majority of another list.
		if s.nodes.Settings().Guard && s.nodes.Joining() == 0 {
			last.Since = min(reply.Since, reply.Time)
		}
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, last)
		return reply, nil
	}
	r := &round.Round{Nodes: s.nodes, Kind: &round.Kind{Parse: parse, Enough: round.MajorityAnswered}}
	_ = r.ReadAll(ctx, s.commands.LastTick(name))
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(seen)
}
