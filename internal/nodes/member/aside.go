package member

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file has the calls with which clients compare their lists of nodes.

// An AsideAnswer is one node's result of ExecAside.
type AsideAnswer struct {
	Reply string
	Err   error
	At    time.Time // when the reply arrived; zero if none has
}

// ExecAside sends each node its element of commands, outside the queues and the restart guard. A
// failure opens no circuit breaker and starts no backoff. A node that is known to fail is not
// asked. ExecAside blocks as Survey does.
func (g *Group) ExecAside(ctx context.Context, commands []*script.Command) []AsideAnswer {
	return g.askAside(ctx, g.failures(), func(ctx context.Context, m *member) AsideAnswer {
		return m.execAside(ctx, commands[m.index])
	})
}

// ExecEarly is ExecAside for a client whose handshakes may still be running. It calls each with the
// answers as they arrive, concurrently and maybe after it has returned.
//
// If the nodes that work are a majority, it also asks those that are known to fail. Suppose that A
// and E return at 03:00:00, and that A is farther away. E's circuit breaker closes first, so D and
// E would let a lock pass, although A answers and has an earlier list.
func (g *Group) ExecEarly(
	ctx context.Context, commands []*script.Command, each func(int, AsideAnswer),
) []AsideAnswer {
	failures := g.failures()
	if g.Len()-len(failures) >= g.Quorum() {
		failures = nil
	}
	return g.askAside(ctx, failures, func(ctx context.Context, m *member) AsideAnswer {
		answer := m.refuseTestServer(ctx)
		if answer.Err == nil {
			answer = m.execAside(ctx, commands[m.index])
		}
		each(m.index, answer)
		return answer
	})
}

// failures returns the errors of the nodes that are known to fail or are joining, by node.
func (g *Group) failures() map[int]error {
	failures := make(map[int]error)
	for i, m := range g.members {
		m.mu.Lock()
		if err := m.breaker.err(); err != nil {
			failures[i] = err
		}
		m.mu.Unlock()
	}
	return failures
}

// askAside calls ask as askEach does, except for the nodes in failures. It gives each node without
// an answer its error.
func (g *Group) askAside(
	ctx context.Context, failures map[int]error, ask func(context.Context, *member) AsideAnswer,
) []AsideAnswer {
	answers, answered := askEach(ctx, g, g.All(),
		func(m *member, ctx context.Context) (AsideAnswer, bool) {
			answer := AsideAnswer{Err: failures[m.index]}
			if answer.Err == nil {
				answer = ask(ctx, m)
			}
			return answer, answer.Err == nil
		})
	for i, m := range g.members {
		switch {
		case m.isJoining():
			answers[i].Err = ErrJoining
		case !answered.Has(i):
			answers[i].Err = m.explainTimeout(errNodeTimeout)
		}
		answers[i].Err = preferContextErr(ctx, answers[i].Err)
	}
	return answers
}

// execAside is ExecAside for one node.
func (m *member) execAside(ctx context.Context, command *script.Command) AsideAnswer {
	batch := redisnode.Batch{Calls: []redisnode.Call{{Command: command}}}
	if err := m.sendAside(ctx, &batch); err != nil {
		return AsideAnswer{Err: err}
	}
	return AsideAnswer{Reply: batch.Calls[0].Reply, Err: batch.Calls[0].Err, At: time.Now()}
}

// refuseTestServer returns an answer with an error if the node is a test server, or fails. A test
// server must get no keys that the test has not asked for.
//
// It asks a real server only once. If a round trip takes 300 ms and NodeTimeout is 500 ms, no call
// has time for both this INFO and its own command.
func (m *member) refuseTestServer(ctx context.Context) AsideAnswer {
	if m.isRealServer.Load() {
		return AsideAnswer{}
	}
	batch := redisnode.Batch{WantReplication: true}
	if err := m.sendAside(ctx, &batch); err != nil {
		return AsideAnswer{Err: err}
	}
	if err := batch.ReplicationErr; err != nil && redisnode.IsTestServerReply(err) {
		return AsideAnswer{Err: err, At: time.Now()}
	}
	m.isRealServer.Store(true)
	return AsideAnswer{}
}

// sendAside executes a batch, whatever the circuit breaker says.
func (m *member) sendAside(ctx context.Context, batch *redisnode.Batch) error {
	for first := true; ; first = false {
		try := *batch // after an error, the node's client may still be using it
		try.Calls = slices.Clone(batch.Calls)
		if err := m.guard.Exec(ctx, &try); err == nil {
			*batch = try
			return nil
		} else if !shouldRetry(ctx, err, first) {
			return err
		}
	}
}

// RestartQuarantine restarts the quarantine of the given nodes, and reports whether all have
// answered. It blocks for at most NodeTimeout, or until ctx ends.
func (g *Group) RestartQuarantine(ctx context.Context, nodes vote.Set) bool {
	errs, answered := askEach(ctx, g, nodes, func(m *member, ctx context.Context) (error, bool) {
		_, err := m.guard.RestartQuarantine(ctx)
		return err, false // no node can stand in for another
	})
	return answered == nodes && errors.Join(errs...) == nil
}
