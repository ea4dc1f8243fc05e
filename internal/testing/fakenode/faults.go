package fakenode

import (
	"sync"
	"time"
)

// Faults are the faults of a network connection. At first there are none, and messages take no
// time. The methods may be called at any time, and affect messages that are sent afterwards.
//
// Most methods take a function that decides about each message. It is called once for a message,
// and never concurrently for the same Faults. It must not call methods of the Faults, the node or
// its links. A nil function ends the fault. There are functions for this in chance.go.
type Faults struct {
	changed func() // called when the connection was cut, and when it works again

	mu            sync.Mutex // guards all below
	requestDelay  func() time.Duration
	replyDelay    func() time.Duration
	loseRequest   func() bool
	loseReply     func() bool
	losePublished func() bool
	breakReplies  func(calls int) int
	repeat        func() (time.Duration, bool)
	effort        time.Duration
	ignore        time.Duration
	down          bool
	parted        bool
}

func newFaults(changed func()) *Faults { return &Faults{changed: changed} }

// DelayRequests sets how long each request takes to the node. It is executed when it arrives, also
// if its sender has given up by then. If delays differ, messages can overtake each other.
func (f *Faults) DelayRequests(takes func() time.Duration) {
	f.set(func() { f.requestDelay = takes })
}

// DelayReplies sets how long each reply, and each published message, takes to the client.
func (f *Faults) DelayReplies(takes func() time.Duration) {
	f.set(func() { f.replyDelay = takes })
}

// LoseRequests decides which requests get lost. Their senders wait until their contexts end.
func (f *Faults) LoseRequests(lose func() bool) { f.set(func() { f.loseRequest = lose }) }

// LoseReplies decides which replies get lost. Their requests were executed.
func (f *Faults) LoseReplies(lose func() bool) { f.set(func() { f.loseReply = lose }) }

// LosePublished decides which published messages get lost. The listener does not notice.
func (f *Faults) LosePublished(lose func() bool) { f.set(func() { f.losePublished = lose }) }

// BreakReplies decides how many replies of a batch arrive before the connection breaks. If that is
// the number of its calls or more, the connection does not break.
func (f *Faults) BreakReplies(answered func(calls int) int) {
	f.set(func() { f.breakReplies = answered })
}

// Repeat decides which batches are executed a second time, and how long after the first time.
// Clients do that when they got no answer. The sender gets the reply that arrives first; if the
// first is lost, that is the second one. No batch is executed a third time.
func (f *Faults) Repeat(again func() (after time.Duration, again bool)) {
	f.set(func() { f.repeat = again })
}

// IgnoreDeadlines makes Exec ignore its context and wait for an answer for up to d. So do users'
// clients that have only a read time-out. Zero ends the fault.
func (f *Faults) IgnoreDeadlines(d time.Duration) { f.set(func() { f.ignore = d }) }

// Effort makes each command take the node d. Answers leave it one after the other, also those that
// nobody waits for any more. It works only on the Faults of a Node, not on those of a Link.
func (f *Faults) Effort(d time.Duration) { f.set(func() { f.effort = d }) }

// Down makes the node refuse connections: Exec fails at once, requests that are on their way fail
// when they arrive, and listeners lose their connections.
func (f *Faults) Down(down bool) {
	f.mu.Lock()
	changed := f.down != down
	f.down = down
	f.mu.Unlock()
	if changed {
		f.changed()
	}
}

// Partition loses all messages in both directions, and nobody notices. Subscriptions break when the
// partition ends, because a client's health check would find out then.
func (f *Faults) Partition(parted bool) {
	f.mu.Lock()
	healed := f.parted && !parted
	f.parted = parted
	f.mu.Unlock()
	if healed {
		f.changed()
	}
}

// Clear ends all faults.
func (f *Faults) Clear() {
	f.mu.Lock()
	dead := f.down || f.parted
	f.requestDelay, f.replyDelay = nil, nil
	f.loseRequest, f.loseReply, f.losePublished = nil, nil, nil
	f.breakReplies, f.repeat = nil, nil
	f.ignore, f.effort, f.down, f.parted = 0, 0, false, false
	f.mu.Unlock()
	if dead {
		f.changed()
	}
}

func (f *Faults) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *Faults) requestTakes() time.Duration { return f.takes(&f.requestDelay) }
func (f *Faults) replyTakes() time.Duration   { return f.takes(&f.replyDelay) }

func (f *Faults) takes(delay *func() time.Duration) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if *delay == nil {
		return 0
	}
	return (*delay)()
}

func (f *Faults) losesRequest() bool   { return f.loses(&f.loseRequest) }
func (f *Faults) losesReply() bool     { return f.loses(&f.loseReply) }
func (f *Faults) losesPublished() bool { return f.loses(&f.losePublished) }

func (f *Faults) loses(lose *func() bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.parted || *lose != nil && (*lose)()
}

func (f *Faults) isDown() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.down
}

func (f *Faults) isParted() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.parted
}

func (f *Faults) ignored() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ignore
}

func (f *Faults) takesEffort() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.effort
}

func (f *Faults) repeats() (time.Duration, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.repeat == nil {
		return 0, false
	}
	return f.repeat()
}

func (f *Faults) answered(calls int) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.breakReplies == nil {
		return calls
	}
	return max(0, f.breakReplies(calls))
}
