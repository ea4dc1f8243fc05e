package fakenode

import (
	"maps"
	"time"
)

// Pause freezes the process. Requests pile up, also those whose senders no longer wait. A message
// that is being executed is finished first.
func (n *Node) Pause() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paused = true
}

// Resume ends a Pause. Before it returns, it executes what has piled up, in the order of arrival.
func (n *Node) Resume() {
	n.mu.Lock()
	n.paused = false
	n.mu.Unlock()
	n.work()
}

// Forget restarts the process without its memory.
func (n *Node) Forget() { n.restart(func() { n.entries = make(map[string]*entry) }) }

// Restart restarts the process with all its data, as if everything had been written to disk.
func (n *Node) Restart() { n.restart(func() {}) }

// RestartFromSnapshot restarts the process with the data of an earlier moment, or of another node.
func (n *Node) RestartFromSnapshot(s *Snapshot) {
	n.restart(func() { n.entries = copyEntries(s.entries) })
}

// A Snapshot is a copy of a node's data.
type Snapshot struct{ entries map[string]*entry }

// Snapshot copies the data as it is now.
func (n *Node) Snapshot() *Snapshot {
	n.mu.Lock()
	defer n.mu.Unlock()
	return &Snapshot{entries: copyEntries(n.entries)}
}

// Flush deletes all keys, as FLUSHALL does. The process and the identity of its memory stay.
func (n *Node) Flush() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.entries)
}

// restart starts a new process, which is a primary. Connections break: messages that had arrived
// and were not executed fail, and listeners have to subscribe again.
func (n *Node) restart(load func()) {
	n.mu.Lock()
	load()
	n.lives++
	n.paused = false
	n.identity.renew(n.name)
	n.identity.slave = false
	if n.guardFor > 0 {
		n.beSilent(n.guardFor)
	}
	lost := n.inbox
	n.inbox = nil
	for l := range n.listeners {
		l.reconnect()
	}
	n.mu.Unlock()
	for _, m := range lost {
		if m.do == nil {
			m.reply(&answer{err: errReset})
		}
	}
}

// SilentFor makes the node give no vote for d, by its own clock: it answers every acquire with '~'.
// Missing fencing registers count as the end of that time. This is a simple restart guard, for
// clients that have theirs switched off. Zero ends it.
func (n *Node) SilentFor(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.beSilent(d)
}

// GuardFor calls SilentFor(d) at every later restart, before the node executes any message.
func (n *Node) GuardFor(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.guardFor = d
}

// A silence is a time without votes, in microseconds of the node's clock. Missing registers count
// as its end also when it is over.
type silence struct{ began, until int64 }

func (n *Node) beSilent(d time.Duration) {
	now := n.clock.now()
	n.silence = silence{began: now.UnixMicro(), until: now.Add(d).UnixMicro()}
}

func copyEntries(from map[string]*entry) map[string]*entry {
	to := make(map[string]*entry, len(from))
	for key, e := range from {
		twin := *e
		twin.hash = maps.Clone(e.hash)
		to[key] = &twin
	}
	return to
}
