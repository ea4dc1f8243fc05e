package schedule

import (
	"errors"
	"sync"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/redlock"
)

// A memory keeps for the status page what the nodes have no record of: how a job's last run on request
// went, and which nodes kept its last undecided tick from running.
type memory struct {
	mu   sync.Mutex // guards last
	last bridge.Memory
}

func (m *memory) read() bridge.Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.last
}

// ended is called after each run.
func (m *memory) ended(e TickEvent) {
	if !e.Tick.Manual {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	end := e.Tick.At.Add(e.Late + e.Took)
	m.last.Request = bridge.Request{At: e.Tick.At, Ended: end, Ran: true, Took: e.Took, Err: e.Err}
	if e.Err == nil {
		m.last.Succeeded = end
	}
}

// refused is called for each tick or request that is not run here.
func (m *memory) refused(tick Tick, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if tick.Manual {
		m.last.Request = bridge.Request{At: tick.At, Ended: tick.At, Err: err}
		return
	}
	round, ok := errors.AsType[*redlock.RoundError](err)
	if ok && len(round.Errs) > round.Nodes-round.Quorum {
		m.last.Refusal = bridge.Refusal{At: tick.At}
		for _, e := range round.Errs {
			m.last.Refusal.Nodes = append(m.last.Refusal.Nodes, e.Node)
		}
	}
}
