package jobstore

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
)

// JoinRoster lists a replica on every node for lifetime, with the summary of its jobs. It returns
// the summaries of the other replicas that a majority lists, by ID, and whether a majority has
// answered. It blocks as ReadTicks does. No vote depends on the roster.
func (s *Store) JoinRoster(
	ctx context.Context, id, summary string, lifetime time.Duration,
) (others map[string]string, answered bool) {
	join := s.commands.Roster(id, summary, lifetime)
	others, listed := make(map[string]string), make(map[string]int)
	var mu sync.Mutex // guards both maps
	errs, _ := s.all(ctx, func(ctx context.Context, node int) error {
		reply, err := s.nodes.Read(ctx, node, join, member.Heavy|member.Urgent)
		mu.Lock()
		defer mu.Unlock()
		for line := range strings.SplitSeq(reply, "\n") {
			other, summary, ok := strings.Cut(line, " ")
			if listed[other]++; ok && listed[other] == s.nodes.Quorum() {
				others[other] = summary
			}
		}
		return err
	})
	return others, s.nodes.Len()-len(errs) >= s.nodes.Quorum()
}

// LeaveRoster removes a replica from the roster. It does not block and reports no outcome.
func (s *Store) LeaveRoster(id string) {
	s.submit(&pendingWrite{command: s.commands.Roster(id, "", 0)})
}

// A TickID names a tick by its job and its scheduled time in ms.
type TickID = jobcommand.TickID

// Peek reads 1 to jobscript.MaxPeeks ticks from one node, and with locks their run locks. It blocks
// until the node has answered or timed out, or until ctx ends.
func (s *Store) Peek(
	ctx context.Context, node int, ticks []TickID, locks bool,
) ([]jobscript.Peek, error) {
	kind := member.Urgent
	if len(ticks) > maxLightTicks {
		kind |= member.Heavy
	}
	reply, err := s.nodes.Read(ctx, node, s.commands.Peek(ticks, locks), kind)
	if err != nil {
		return nil, err
	}
	return jobscript.ParsePeeks(reply, len(ticks))
}
