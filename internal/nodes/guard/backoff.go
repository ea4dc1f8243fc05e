package guard

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
)

const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
	// maxRefusedWrites is how many batches in a row must find that a node refuses writes before the
	// backoff starts. A node near its maxmemory refuses some writes and accepts the next.
	maxRefusedWrites = 8
	// maxQuarantinedKeys limits a quarantineBackoff to as many keys as one batch can have.
	maxQuarantinedKeys = 1024
)

// KeyErr returns a *WaitError if the node has just refused this key because of its quarantine. A
// vote request for the key need not be sent then. KeyErr takes no lock outside a quarantine.
func (g *Guard) KeyErr(key string) error { return g.withCause(g.backoff.keyErr(key)) }

// BackoffErr returns the node's last refusal while any vote requests to it are suspended.
func (g *Guard) BackoffErr() error { return g.withCause(g.backoff.anyErr()) }

// UpdateBackoff suspends vote requests after a refusal. A nil refusal resumes them.
func (g *Guard) UpdateBackoff(refusal error) { g.backoff.update(refusal) }

// A backoff suspends vote requests to a node that refused one. Callers get the same refusal in the
// meantime. The delay doubles from minBackoff to maxBackoff.
type backoff struct {
	*env
	info *serverInfo

	// quarantined is true whenever the field quarantine has keys. Each vote request reads this flag
	// without the mutex.
	quarantined atomic.Bool

	mu            sync.Mutex // guards the fields below
	refusal       error
	delay         time.Duration
	until         time.Time
	refusedWrites int // batches in a row
	quarantine    quarantineBackoff
}

// A quarantineBackoff is the backoff of a node in quarantine. The backoff ends with the quarantine,
// but lasts at most maxBackoff, because an operator may end the quarantine early.
//
// The backoff applies only to keys that the node has already refused. A request for another key is
// still sent, although the node will refuse that key too. The request may be the claim of a tick,
// and even a refusal then tells the caller what the node has stored about the job.
type quarantineBackoff struct {
	keys     map[string]bool
	reported dataset.Quarantine
	at       time.Duration // the node reported it then or later, by the local monotonic clock
	until    time.Duration
}

// reset ends the backoff.
func (b *backoff) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clear()
}

// clear is reset with b.mu held.
func (b *backoff) clear() {
	b.refusal = nil
	b.delay = 0
	b.until = time.Time{}
	b.quarantine = quarantineBackoff{}
}

// refusalErr returns the node's last refusal if the backoff is still running. A new connection ends
// the backoff, because it may lead to another server.
func (b *backoff) refusalErr() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.refusal == nil || !time.Now().Before(b.until) {
		return nil
	}
	if b.info.invalidateIfReconnected() {
		b.clear()
	}
	return b.refusal
}

// update starts a backoff that is twice as long as the last one. A nil refusal ends the backoff.
func (b *backoff) update(refusal error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if refusal == nil {
		b.refusal = nil
		b.delay = 0
		return
	}
	b.refusal = refusal
	b.delay = min(max(2*b.delay, minBackoff), maxBackoff)
	b.until = time.Now().Add(b.delay)
	b.quarantine = quarantineBackoff{}
}

// updateAfterWrites is like update, but starts a backoff only after maxRefusedWrites refusals in a
// row.
func (b *backoff) updateAfterWrites(refusal error) {
	b.mu.Lock()
	if refusal == nil {
		b.refusedWrites = 0
	} else {
		b.refusedWrites++
	}
	if b.refusedWrites < maxRefusedWrites {
		refusal = nil
	}
	b.mu.Unlock()
	b.update(refusal)
}

// addQuarantined records that the node refused a key because of its quarantine. The argument at is
// the time when the request was sent, by the local monotonic clock.
func (b *backoff) addQuarantined(key string, reported dataset.Quarantine, at time.Duration) {
	votesAt := at + b.config.Left(reported)
	b.mu.Lock()
	defer b.mu.Unlock()
	q := &b.quarantine
	// Start a new backoff if the last one has expired. The call of min below never moves q.until
	// later. So an old q.until would stay in the past, and requests for this key would not be
	// suspended.
	if q.keys == nil || at >= q.until {
		*q = quarantineBackoff{keys: make(map[string]bool), until: at + maxBackoff}
	}
	if len(q.keys) < maxQuarantinedKeys {
		q.keys[key] = true
	}
	q.reported = reported
	q.at = at
	q.until = min(q.until, votesAt)
	b.quarantined.Store(true)
}

// keyErr returns a WaitError if the node recently refused this key because of its quarantine.
func (b *backoff) keyErr(key string) error {
	if !b.quarantined.Load() {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	q, now := &b.quarantine, b.now().Mono
	// A new connection ends the backoff, because it may lead to another server.
	expired := now >= q.until
	if expired || (q.keys[key] && b.info.invalidateIfReconnected()) {
		*q = quarantineBackoff{}
	}
	b.quarantined.Store(q.keys != nil)
	if !q.keys[key] {
		return nil
	}
	const refused = true
	return b.config.CheckQuarantine(q.reported.After(now-q.at), refused)
}

// anyErr returns the refusal of any running backoff, or nil. The health check uses that refusal
// instead of asking the node, because a backoff shows that the node has just been asked.
func (b *backoff) anyErr() error {
	if refusal := b.refusalErr(); refusal != nil {
		return refusal
	}
	b.mu.Lock()
	var key string
	for key = range b.quarantine.keys { // any one key gives the same result
		break
	}
	b.mu.Unlock()
	return b.keyErr(key)
}
