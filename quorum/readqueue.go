package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

const (
	// A batch of reads weighs at most maxReadWeight. A read with a short reply weighs 1. One whose
	// reply can have script.MaxReadReply bytes weighs heavyRead, so all replies fit a pipeline.
	heavyRead     = 4
	maxReadWeight = heavyRead * (redisnode.MaxPipelineReply/script.MaxReadReply - 1)
	// baseReadWeight is the limit of the first batch. Only a failure lowers the limit further: on a
	// busy machine all batches are slow, and smaller ones would be no faster.
	baseReadWeight = 4 * heavyRead
	// maxReadBatches is how many batches of reads can be under way to a distant node. To a near
	// node it is one.
	maxReadBatches = 4
)

// A readRequest is a request that changes nothing and whose reply can be large.
type readRequest struct {
	request
	weight int
	urgent bool        // the scheduler needs it, so it goes before the reads of users
	done   chan answer // has room for the one answer
}

func (r *readRequest) answer(_ *request, a answer) { r.done <- a }

// A readQueue has the reads of one node. They go in small batches of their own, beside those of
// locks and ticks, which therefore neither queue behind reads nor fail with them. Guarded by
// sender.mu.
type readQueue struct {
	urgent, others []*readRequest
	batches        []*sentBatch // under way, including those that nobody waits for any more
	limit          int          // weight of the next batch
	pace           pace
	progress       time.Time // when the node last answered a batch
	checking       bool      // see checkAfterRead
}

// read sends a read and waits for the reply. The node gets it after all earlier messages about its
// key; later ones do not wait for it. The read times out when the node has answered no read for
// NodeTimeout, so waiting behind other reads is no failure.
func (s *sender) read(ctx context.Context, r *readRequest) (string, error) {
	s.submitRead(r)
	timer := time.NewTimer(s.timeout)
	defer timer.Stop()
	for {
		select {
		case a := <-r.done:
			return a.reply, a.err
		case <-ctx.Done():
			return s.abandonRead(r)
		case <-timer.C:
		}
		s.mu.Lock()
		left := s.timeout - time.Since(s.reads.progress)
		s.mu.Unlock()
		if left <= 0 {
			s.checkAfterRead()
			return s.abandonRead(r)
		}
		timer.Reset(left)
	}
}

// submitRead queues r, or chains it behind the messages about its key, from where passOn queues it.
func (s *sender) submitRead(r *readRequest) {
	r.to, r.read, r.done = r, true, make(chan answer, 1)
	r.deadline = s.engine.moment(time.Now().Add(s.timeout)) // applies only while it is chained
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.refusal(); err != nil {
		r.answered = true
		r.done <- answer{err: err, unsent: true}
	} else if earlier := s.busy[r.command.Key]; earlier != nil {
		earlier.tail.next, earlier.tail = &r.request, &r.request
	} else {
		s.enqueueRead(r)
	}
}

// abandonRead ends the wait for r, and returns its answer if there is one by now.
func (s *sender) abandonRead(r *readRequest) (string, error) {
	s.mu.Lock()
	answered := r.answered
	r.answered = true
	s.sendReads() // the batch that held up the queue may be overdue
	s.mu.Unlock()
	if !answered {
		return "", s.silence(errNodeTimeout)
	}
	a := <-r.done
	return a.reply, a.err
}

// enqueueRead is called with s.mu held.
func (s *sender) enqueueRead(r *readRequest) {
	if r.urgent {
		s.reads.urgent = append(s.reads.urgent, r)
	} else {
		s.reads.others = append(s.reads.others, r)
	}
	s.sendReads()
}

// sendReads starts as many batches as may be under way. Called with s.mu held.
func (s *sender) sendReads() {
	q, now := &s.reads, time.Now()
	room := min(s.readPace().batches(), maxReadBatches)
	for _, b := range q.batches {
		if now.Sub(b.took) < s.timeout { // a client that ignores deadlines keeps overdue ones
			room--
		}
	}
	for ; room > 0 && len(q.batches) < maxStuck; room-- {
		b, weight := q.nextBatch(now)
		if b == nil {
			return
		}
		q.batches = append(q.batches, b)
		s.engine.workers.carry(func() { s.deliverReads(b, weight, s.try(b)) })
	}
}

// readPace returns the better estimate of the node's distance: reads take longer than other
// messages, but a client may send nothing else. Called with s.mu held.
func (s *sender) readPace() *pace {
	if d := s.reads.pace.distance(); d > 0 && (s.pace.distance() == 0 || d < s.pace.distance()) {
		return &s.reads.pace
	}
	return &s.pace
}

// nextBatch takes reads up to the limit, and at least one. It returns nil if none is waiting.
func (q *readQueue) nextBatch(now time.Time) (b *sentBatch, weight int) {
	for _, queue := range []*[]*readRequest{&q.urgent, &q.others} {
		for len(*queue) > 0 {
			if r := (*queue)[0]; !r.answered {
				if b == nil {
					b = &sentBatch{took: now, batch: Batch{Distinct: true}} // reads need no order
				} else if weight+r.weight > q.limit {
					return b, weight
				}
				weight += r.weight
				b.requests = append(b.requests, &r.request)
				b.batch.Calls = append(b.batch.Calls, Call{Command: r.command})
			}
			(*queue)[0], *queue = nil, (*queue)[1:]
		}
	}
	return b, weight
}

// deliverReads hands out the answers of a batch, and sends the next one.
func (s *sender) deliverReads(b *sentBatch, weight int, err error) {
	if err != nil {
		s.checkAfterRead()
	}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	q := &s.reads
	q.batches = slices.DeleteFunc(q.batches, func(other *sentBatch) bool { return other == b })
	for i, r := range b.requests {
		a := answer{reply: b.batch.Calls[i].Reply, err: b.batch.Calls[i].Err}
		if err != nil && a.reply == "" {
			a.err = err
		}
		if !r.answered {
			r.answered = true
			r.to.answer(r, a)
		}
	}
	took := now.Sub(b.took)
	if err == nil {
		q.progress = now
		q.pace.note(took)
		distance := s.readPace().distance()
		q.adjustLimit(weight, took-distance, (s.timeout-distance)/8)
	} else {
		q.limit = max(min(q.limit, weight)/2, heavyRead)
	}
	s.sendReads()
	s.checkIdle()
}

// adjustLimit keeps the time that a batch takes beyond a round trip below the target. The node
// serves no lock while it runs a batch, and a slow network needs time for the replies.
func (q *readQueue) adjustLimit(weight int, took, target time.Duration) {
	switch {
	case q.limit < baseReadWeight && took <= 3*target: // recovers from a failure
		q.limit = min(2*q.limit, baseReadWeight)
	case took > target:
		q.limit = max(q.limit/2, min(q.limit, baseReadWeight))
	case took <= target/2 && 2*weight > q.limit:
		q.limit = min(2*q.limit, maxReadWeight)
	}
}

// dropAll empties the queue and returns the reads that still need an answer.
func (q *readQueue) dropAll() (dropped []*request) {
	for _, r := range slices.Concat(q.urgent, q.others) {
		if !r.answered {
			r.answered = true
			dropped = append(dropped, &r.request)
		}
	}
	q.urgent, q.others = nil, nil
	return dropped
}

// checkAfterRead sends a small ordinary request after a failed read. The circuit breaker opens only
// if that fails too. Without it, a client that only reads would wait for a dead node every time.
func (s *sender) checkAfterRead() {
	s.mu.Lock()
	checking := s.reads.checking
	s.reads.checking = true
	s.mu.Unlock()
	if !checking {
		s.submit(&request{command: s.engine.inspectMessage("ql:check"), to: readCheck{s},
			deadline: s.engine.moment(time.Now().Add(2 * s.timeout)), notBefore: atOnce})
	}
}

// A readCheck receives the answer to the request of checkAfterRead.
type readCheck struct{ sender *sender }

func (c readCheck) answer(*request, answer) {
	c.sender.mu.Lock()
	defer c.sender.mu.Unlock()
	c.sender.reads.checking = false
}
