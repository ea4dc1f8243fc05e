package quorum

import (
	"context"
	"errors"
	"time"
)

const (
	restFirst = 10 * time.Millisecond
	restMost  = time.Second
)

// A rest is for how long a node that gave no vote is not asked for one again. Callers that try all the
// time get the same answer meanwhile.
type rest struct {
	refusal error
	span    time.Duration
	until   time.Time
	wait    wait
}

// A wait is the rest of a node whose memory is new: until its own time to vote, but at most restMost,
// because an operator may let it vote. It holds for each name that was asked for. An answer about
// another name is news, because it also says what the node knows of that job.
type wait struct {
	names   map[string]bool
	grounds grounds
	at      time.Duration // the node said so then or later, by our monotonic clock
	until   time.Duration
}

// resting returns why the node refused its vote, if it is not to be asked again yet. A new
// connection ends the rest, because it may lead to another server.
func (s *sender) resting() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.guard.rest
	if r.refusal == nil || !time.Now().Before(r.until) {
		return nil
	}
	if s.node.Fresh() {
		s.facts.due, *r = true, rest{}
	}
	return r.refusal
}

// rest begins a rest after a refusal, twice as long as the last one. Without a refusal it ends.
func (s *sender) rest(refusal error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.guard.rest
	if refusal == nil {
		r.refusal, r.span = nil, 0
		return
	}
	span := min(max(2*r.span, restFirst), restMost)
	*r = rest{refusal: refusal, span: span, until: time.Now().Add(span)}
}

// fullBatches is how many batches in a row have to find that a node takes no writes before it rests.
// A node near its maxmemory refuses now and then, and takes the next write.
const fullBatches = 8

// restIfFull is rest for such a refusal.
func (s *sender) restIfFull(refusal error) {
	s.mu.Lock()
	if s.guard.full++; refusal == nil {
		s.guard.full = 0
	}
	if s.guard.full < fullBatches {
		refusal = nil
	}
	s.mu.Unlock()
	s.rest(refusal)
}

// waits begins a rest, or takes part in the one that there is, after the node said that it waits.
func (s *sender) waits(key string, g grounds, at time.Duration) {
	votes := at + g.left + s.engine.later(g.maxTTL)
	s.mu.Lock()
	defer s.mu.Unlock()
	w := &s.guard.rest.wait
	if w.names == nil || at >= w.until {
		*w = wait{names: make(map[string]bool), until: at + restMost}
	}
	if len(w.names) < MaxBatch {
		w.names[key] = true
	}
	w.grounds, w.at, w.until = g, at, min(w.until, votes)
}

// waiting returns why the node still gives no vote for that key, if it is not to be asked again yet.
// Called with s.mu held.
func (s *sender) waiting(key string) error {
	w := &s.guard.rest.wait
	if !w.names[key] {
		return nil
	}
	now := s.engine.set.Clock.Now().Mono
	if fresh := s.node.Fresh(); fresh || now >= w.until {
		s.facts.due, *w = s.facts.due || fresh, wait{}
		return nil
	}
	return s.engine.mayNotVote(grounds{w.grounds.left - (now - w.at), w.grounds.maxTTL}, true)
}

// asked returns why the node gives no vote, if somebody has asked it within this rest. Then the steady
// contact need not ask, too.
func (s *sender) asked() error {
	if refusal := s.resting(); refusal != nil {
		return refusal
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.guard.rest.wait.names {
		return s.waiting(key)
	}
	return nil
}

// errNoVotes marks calls that were not sent because the node gives no vote.
var errNoVotes = errors.New("not sent")

type noVotes struct{ refusal error }

func (e *noVotes) Error() string   { return e.refusal.Error() }
func (e *noVotes) Unwrap() []error { return []error{e.refusal, errNoVotes} }

// withoutVotes runs those calls of a batch that need no vote.
func (s *sender) withoutVotes(ctx context.Context, batch *Batch, refusal error) error {
	part := Batch{}
	var which []int
	for i := range batch.Calls {
		if batch.Calls[i].Guarded {
			batch.Calls[i].Err = &noVotes{refusal}
			continue
		}
		part.Calls = append(part.Calls, batch.Calls[i])
		which = append(which, i)
	}
	if len(which) == 0 {
		return nil
	}
	err := s.execHeld(ctx, &part)
	for k, i := range which {
		batch.Calls[i] = part.Calls[k]
	}
	return err
}
