package quorum

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
)

// JoinRoster lists a replica on every node for lifetime, with the summary of its jobs. It returns
// the summaries of the other replicas that a majority lists, by ID, and whether a majority has
// answered. It blocks as ReadTicks does. No vote depends on the roster.
func (e *Engine) JoinRoster(
	ctx context.Context, id, summary string, lifetime time.Duration,
) (others map[string]string, answered bool) {
	const heavy, urgent = true, true
	join := e.commands.Roster(id, summary, lifetime)
	others, listed := make(map[string]string), make(map[string]int)
	var mu sync.Mutex // guards both maps
	errs, _ := e.reader.all(ctx, func(ctx context.Context, node int) error {
		reply, err := e.group.Read(ctx, node, join, heavy, urgent)
		mu.Lock()
		defer mu.Unlock()
		for line := range strings.SplitSeq(reply, "\n") {
			other, summary, ok := strings.Cut(line, " ")
			if listed[other]++; ok && listed[other] == e.Quorum() {
				others[other] = summary
			}
		}
		return err
	})
	return others, e.Nodes()-len(errs) >= e.Quorum()
}

// LeaveRoster removes a replica from the roster. It does not block and reports no outcome.
func (e *Engine) LeaveRoster(id string) {
	e.submitWrite(&pendingWrite{engine: e, command: e.commands.Roster(id, "", 0)})
}

// A TickID names a tick by its job and its scheduled time in ms.
type TickID = command.TickID

// Peek reads 1 to script.MaxPeeks ticks from one node, and with locks their run locks. It blocks
// until the node has answered or timed out, or until ctx ends.
func (e *Engine) Peek(
	ctx context.Context, node int, ticks []TickID, locks bool,
) ([]script.Peek, error) {
	const urgent = true
	heavy := len(ticks) > maxLightTicks
	reply, err := e.group.Read(ctx, node, e.commands.Peek(ticks, locks), heavy, urgent)
	if err != nil {
		return nil, err
	}
	return script.ParsePeeks(reply, len(ticks))
}
