package fakenode

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A message is a batch in flight to the node. It holds copies of everything that the sender may
// change later. A listener's message has a function, do, instead of commands.
type message struct {
	link     *Link
	calls    []call
	wantInfo bool
	record   string       // see quorum.Batch
	answers  chan *answer // capacity 2, because the message may be executed twice
	repeated bool
	do       func()
}

// An answer holds the replies to a message.
type answer struct {
	replies []reply
	info    reply
	servers string
	err     error     // a connection error
	at      time.Time // when it arrives
}

type reply struct {
	text string
	err  error
}

func (r reply) fill(c *redisnode.Call) {
	c.Reply = r.text
	c.Err = r.err
}

func newMessage(l *Link, batch *redisnode.Batch) *message {
	m := &message{link: l, wantInfo: batch.WantReplication, record: batch.Record,
		answers: make(chan *answer, 2)}
	for i := range batch.Calls {
		identity := ""
		if batch.Calls[i].Guarded {
			identity = batch.Identity
		}
		c := newCall(batch.Calls[i].Command, identity)
		c.spares, _ = batch.Spares.(string)
		m.calls = append(m.calls, c)
	}
	return m
}

// Copy returns a function that delivers a copy of the batch, whose reply is lost.
func (n *Node) Copy(batch *redisnode.Batch) (deliver func()) {
	calls := newMessage(n.self, batch).calls
	return func() { n.arrive(&message{link: n.self, calls: calls, answers: make(chan *answer, 2)}) }
}

// fill copies the replies into the batch.
func (a *answer) fill(batch *redisnode.Batch) error {
	for i, r := range a.replies {
		r.fill(&batch.Calls[i])
	}
	return a.fillInfo(batch)
}

// fillInfo copies the reply to INFO into the batch, or returns the connection's error.
func (a *answer) fillInfo(batch *redisnode.Batch) error {
	if a.err == nil && batch.WantReplication {
		batch.Replication, batch.ReplicationErr = a.info.text, a.info.err
		batch.Servers = a.servers
	}
	return a.err
}

// answer sends the answer to the sender, unless the faults lose it.
func (m *message) answer(a *answer) {
	if m.link.losesReply() {
		return
	}
	if left := m.link.answered(len(a.replies)); left < len(a.replies) {
		a.replies, a.err = slices.Clip(a.replies[:left]), errReset
	}
	m.reply(a)
}

// reply puts an answer in flight. The sender takes the first answer that arrives.
func (m *message) reply(a *answer) {
	a.at = m.link.node.finishTime(len(a.replies)).Add(m.link.nextReplyDelay())
	m.answers <- a
}

// finishTime adds commands to the node's workload and returns when the node will have finished
// them.
func (n *Node) finishTime(commands int) time.Time {
	now, perCommand := time.Now(), n.faults.processingTime()
	n.mu.Lock()
	defer n.mu.Unlock()
	if perCommand == 0 || n.busyUntil.Before(now) {
		n.busyUntil = now
	}
	n.busyUntil = n.busyUntil.Add(time.Duration(commands) * perCommand)
	return n.busyUntil
}

// arrive puts the message into the node's inbox, and executes it if the node is idle.
func (n *Node) arrive(m *message) {
	if m.link.isDown() {
		if m.do == nil {
			m.reply(&answer{err: errReset})
		}
		return
	}
	n.mu.Lock()
	n.inbox = append(n.inbox, m)
	n.mu.Unlock()
	n.work()
}

// work executes the messages in the inbox, in order of arrival. It does nothing if the node is
// paused or another goroutine is already executing them.
func (n *Node) work() {
	n.mu.Lock()
	if n.working {
		n.mu.Unlock()
		return
	}
	n.working = true
	for !n.paused && len(n.inbox) > 0 {
		m := n.inbox[0]
		n.inbox = n.inbox[1:]
		n.mu.Unlock()
		n.execute(m)
		n.mu.Lock()
	}
	n.working = false
	n.mu.Unlock()
}

// execute runs all commands of a message. Only work calls it, so no two messages run at once.
func (n *Node) execute(m *message) {
	if m.do != nil {
		m.do()
		return
	}
	n.mu.Lock()
	restarts := n.restarts
	n.mu.Unlock()
	a := &answer{}
	for _, c := range m.calls {
		n.before(c)
		r, alive := n.call(c, restarts)
		if !alive {
			m.answer(&answer{err: errReset})
			return
		}
		a.replies = append(a.replies, r)
		n.after(c, r)
	}
	if !n.finish(m, a, restarts) {
		m.answer(&answer{err: errReset})
		return
	}
	if after, again := m.link.repeats(); again && !m.repeated {
		duplicate := *m
		duplicate.repeated = true // only once, or Repeat with Always would never end
		later(after, func() { n.arrive(&duplicate) })
	}
	m.answer(a)
}

// call runs one command. It returns false if the node was restarted since the first command of the
// message.
func (n *Node) call(c call, restarts int) (reply, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.restarts != restarts {
		return reply{}, false
	}
	r, published := n.run(c)
	for _, p := range published {
		n.publish(p)
	}
	return r, true
}

// finish answers the INFO after the commands, if the batch wants it, or the PING of an empty batch.
func (n *Node) finish(m *message, a *answer, restarts int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.restarts != restarts:
		return false
	case m.wantInfo:
		n.counts["info"]++
		a.info.text, a.info.err = n.info()
		if e := n.entries[m.record]; e != nil {
			a.servers = e.hash["servers"]
		}
	case len(m.calls) == 0:
		n.counts["ping"]++
		a.err = n.refusals.of("ping")
	}
	return true
}
