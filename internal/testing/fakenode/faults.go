package fakenode

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Faults holds the faults of a network connection. Initially there are none, and messages take no
// time. The methods may be called at any time and affect the messages sent afterwards.
//
// Most methods take a function, such as [Chance] or [Jitter], that decides for each message. The
// function is called once per message, and never concurrently for the same Faults. It must not call
// methods of the Faults, the node or its links. A nil function removes the fault.
type Faults struct {
	changed func() // called when the connection goes down, and when it recovers

	mu            sync.Mutex // guards all below
	requestDelay  func() time.Duration
	replyDelay    func() time.Duration
	loseRequest   func() bool
	loseReply     func() bool
	losePublished func() bool
	breakReplies  func(calls int) int
	repeat        func() (time.Duration, bool)
	processing    time.Duration
	readTimeout   time.Duration
	down          bool
	partitioned   bool
}

func newFaults(changed func()) *Faults { return &Faults{changed: changed} }

// DelayRequests sets how long each request takes to reach the node. A request is executed when it
// arrives, even if its sender has given up by then. If delays differ, messages can overtake each
// other.
func (f *Faults) DelayRequests(delay func() time.Duration) {
	f.set(func() { f.requestDelay = delay })
}

// DelayReplies sets how long each reply and each published message takes to reach the client.
func (f *Faults) DelayReplies(delay func() time.Duration) {
	f.set(func() { f.replyDelay = delay })
}

// LoseRequests decides which requests get lost. Their senders wait until their contexts end.
func (f *Faults) LoseRequests(lose func() bool) { f.set(func() { f.loseRequest = lose }) }

// LoseReplies decides which replies get lost. Their requests were executed.
func (f *Faults) LoseReplies(lose func() bool) { f.set(func() { f.loseReply = lose }) }

// LosePublished decides which published messages get lost. The listener does not notice.
func (f *Faults) LosePublished(lose func() bool) { f.set(func() { f.losePublished = lose }) }

// BreakReplies decides how many replies of a batch arrive before the connection breaks. If the
// function returns at least the number of calls, the connection does not break.
func (f *Faults) BreakReplies(answered func(calls int) int) {
	f.set(func() { f.breakReplies = answered })
}

// Repeat decides which batches are executed a second time, and after what delay. This simulates a
// client that retries when it gets no reply. The sender gets whichever reply arrives first, so it
// gets the second reply if the first is lost. No batch is executed a third time.
func (f *Faults) Repeat(again func() (after time.Duration, again bool)) {
	f.set(func() { f.repeat = again })
}

// IgnoreDeadlines makes Exec ignore its context and wait up to d for a reply, like a user's client
// that has only a read timeout. Zero removes the fault.
func (f *Faults) IgnoreDeadlines(d time.Duration) { f.set(func() { f.readTimeout = d }) }

// ProcessingTime makes the node spend d on each command. Replies leave the node one after another,
// including replies whose senders have given up. It has an effect only on the Faults of a Node, not
// on those of a Link.
func (f *Faults) ProcessingTime(d time.Duration) { f.set(func() { f.processing = d }) }

// Down makes the node refuse connections. Exec fails at once, requests in flight fail when they
// arrive, and listeners lose their connections.
func (f *Faults) Down(down bool) {
	f.mu.Lock()
	changed := f.down != down
	f.down = down
	f.mu.Unlock()
	if changed {
		f.changed()
	}
}

// Partition silently drops all messages in both directions. Subscriptions break when the partition
// ends, because that is when a client's health check would notice.
func (f *Faults) Partition(partitioned bool) {
	f.mu.Lock()
	healed := f.partitioned && !partitioned
	f.partitioned = partitioned
	f.mu.Unlock()
	if healed {
		f.changed()
	}
}

// Clear removes all faults.
func (f *Faults) Clear() {
	f.mu.Lock()
	dead := f.down || f.partitioned
	f.requestDelay, f.replyDelay = nil, nil
	f.loseRequest, f.loseReply, f.losePublished = nil, nil, nil
	f.breakReplies, f.repeat = nil, nil
	f.readTimeout, f.processing, f.down, f.partitioned = 0, 0, false, false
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

func (f *Faults) nextRequestDelay() time.Duration { return f.delay(&f.requestDelay) }
func (f *Faults) nextReplyDelay() time.Duration   { return f.delay(&f.replyDelay) }

func (f *Faults) delay(delay *func() time.Duration) time.Duration {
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
	return f.partitioned || (*lose != nil && (*lose)())
}

func (f *Faults) isDown() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.down
}

func (f *Faults) isPartitioned() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.partitioned
}

func (f *Faults) deadlineOverride() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.readTimeout
}

func (f *Faults) processingTime() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.processing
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

// The functions below are arguments for the methods of Faults. Several Faults may share one.

// Always loses every message.
func Always() bool { return true }

// Next loses the next n messages.
func Next(n int) func() bool {
	var mu sync.Mutex
	return func() bool {
		mu.Lock()
		defer mu.Unlock()
		n--
		return n >= 0
	}
}

// Chance loses each message with probability p.
func Chance(seed uint64, p float64) func() bool {
	r := newLockedRand(seed)
	return func() bool { return r.float() < p }
}

// Fixed delays each message by d.
func Fixed(r time.Duration) func() time.Duration {
	return func() time.Duration { return r }
}

// Jitter delays each message by a random time between low and high.
func Jitter(seed uint64, low, high time.Duration) func() time.Duration {
	r := newLockedRand(seed)
	return func() time.Duration { return low + time.Duration(r.float()*float64(high-low)) }
}

// Repeats executes a message a second time with probability p, after a random delay between low and
// high.
func Repeats(seed uint64, p float64, low, high time.Duration) func() (time.Duration, bool) {
	r := newLockedRand(seed)
	return func() (time.Duration, bool) {
		after := low + time.Duration(r.float()*float64(high-low))
		return after, r.float() < p
	}
}

// A lockedRand is a source of random numbers that is safe for concurrent use.
type lockedRand struct {
	mu     sync.Mutex
	source *rand.Rand
}

func newLockedRand(seed uint64) *lockedRand {
	return &lockedRand{source: rand.New(rand.NewPCG(seed, 0x9e3779b97f4a7c15))}
}

// float returns a random number in [0, 1).
func (r *lockedRand) float() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.source.Float64()
}
