package member

import "time"

const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
	// maxRefusedWrites is how many batches in a row must find that a node refuses writes before the
	// backoff starts. A node near its maxmemory refuses some writes and accepts the next.
	maxRefusedWrites = 8
)

// A backoff suspends vote requests to a node that refused one. Callers get the same refusal in the
// meantime. The delay doubles from minBackoff to maxBackoff.
//
// The fields after m are guarded by member.mu.
type backoff struct {
	m *member

	refusal       error
	delay         time.Duration
	until         time.Time
	refusedWrites int // batches in a row
	quarantine    quarantineBackoff
}

// A quarantineBackoff is the backoff of a node in quarantine. It lasts until the quarantine ends,
// but at most maxBackoff, because an operator may admit the node.
//
// It applies only to keys that were already requested. A request for another key is sent, because
// the reply to a claim also says what the node knows about that job.
type quarantineBackoff struct {
	keys     map[string]bool
	reported Quarantine
	at       time.Duration // the node reported it then or later, by the local monotonic clock
	until    time.Duration
}

// reset ends the backoff. Called with m.mu held.
func (b *backoff) reset() {
	b.refusal, b.delay, b.until, b.quarantine = nil, 0, time.Time{}, quarantineBackoff{}
}

// refusalErr returns the node's last refusal if the backoff is still running. A new connection ends
// the backoff, because it may lead to another server.
func (b *backoff) refusalErr() error {
	m := b.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if b.refusal == nil || !time.Now().Before(b.until) {
		return nil
	}
	if m.node.Fresh() {
		m.info.stale = true
		b.reset()
	}
	return b.refusal
}

// update starts a backoff that is twice as long as the last one. A nil refusal ends the backoff.
func (b *backoff) update(refusal error) {
	b.m.mu.Lock()
	defer b.m.mu.Unlock()
	if refusal == nil {
		b.refusal, b.delay = nil, 0
		return
	}
	b.refusal, b.delay = refusal, min(max(2*b.delay, minBackoff), maxBackoff)
	b.until, b.quarantine = time.Now().Add(b.delay), quarantineBackoff{}
}

// updateAfterWrites is like update, but starts a backoff only after maxRefusedWrites refusals in a
// row.
func (b *backoff) updateAfterWrites(refusal error) {
	b.m.mu.Lock()
	if b.refusedWrites++; refusal == nil {
		b.refusedWrites = 0
	}
	if b.refusedWrites < maxRefusedWrites {
		refusal = nil
	}
	b.m.mu.Unlock()
	b.update(refusal)
}

// addQuarantined records that the node refused a key because of its quarantine. at is when the
// request was sent, by the local monotonic clock.
func (b *backoff) addQuarantined(key string, reported Quarantine, at time.Duration) {
	votesAt := at + reported.left + b.m.group.maxTTLExcess(reported.maxTTL)
	b.m.mu.Lock()
	defer b.m.mu.Unlock()
	q := &b.quarantine
	if q.keys == nil || at >= q.until {
		*q = quarantineBackoff{keys: make(map[string]bool), until: at + maxBackoff}
	}
	if len(q.keys) < MaxBatch {
		q.keys[key] = true
	}
	q.reported, q.at, q.until = reported, at, min(q.until, votesAt)
}

// quarantineErr returns a WaitError if the node recently refused this key because of its
// quarantine. Called with m.mu held.
func (b *backoff) quarantineErr(key string) error {
	m, q := b.m, &b.quarantine
	if !q.keys[key] {
		return nil
	}
	now := m.group.now().Mono
	if reconnected := m.node.Fresh(); reconnected || now >= q.until {
		m.info.stale, *q = m.info.stale || reconnected, quarantineBackoff{}
		return nil
	}
	const refused = true
	current := Quarantine{left: q.reported.left - (now - q.at), maxTTL: q.reported.maxTTL}
	return m.notingRunID(m.group.quarantineErr(current, refused))
}

// anyErr returns the refusal of any running backoff. A caller has then just asked the node, so the
// health check need not.
func (b *backoff) anyErr() error {
	if refusal := b.refusalErr(); refusal != nil {
		return refusal
	}
	b.m.mu.Lock()
	defer b.m.mu.Unlock()
	for key := range b.quarantine.keys { // any one key gives the same result
		return b.quarantineErr(key)
	}
	return nil
}
