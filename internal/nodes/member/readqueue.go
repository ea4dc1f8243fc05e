package member

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

const (
	// A batch of reads weighs at most maxReadWeight, so that all its replies fit into one pipeline.
	// A read with a short reply weighs 1. A read whose reply can have script.MaxReadReply bytes
	// weighs heavyRead.
	heavyRead     = 4
	maxReadWeight = heavyRead * (redisnode.MaxPipelineReply/script.MaxReadReply - 1)
	// baseReadWeight is the limit of the first batch. Only a failure lowers the limit further: on a
	// busy machine all batches are slow, and smaller ones would be no faster.
	baseReadWeight = 4 * heavyRead
	// maxReadBatches is how many batches of reads can be in flight to a distant node. A near node
	// gets one.
	maxReadBatches = 4
	// fieldsPerWeight converts the weight of a read of many jobs to its budget of hash fields. A
	// tick has two fields. So baseReadWeight covers half of jobscript.MaxJobsPerRead jobs with the
	// default history.
	fieldsPerWeight = 140
)

// A readRequest is a request whose reply can be large. It changes nothing, or is a write that needs
// no order. If its command has no script, it is not sent, and only waits for its turn.
type readRequest struct {
	Request
	weight int
	urgent bool        // the scheduler needs it, so it goes before the application's reads
	done   chan Answer // buffered for the one answer
	caller context.Context
}

func (r *readRequest) Receive(_ *Request, a Answer) { r.done <- a }
func (r *readRequest) Caller() context.Context      { return r.caller }

// A readQueue holds the reads of one node. Reads go in small batches of their own, so locks and
// ticks neither queue behind reads nor fail with them.
//
// The fields after m are guarded by member.mu.
type readQueue struct {
	m *member

	urgent, others []*readRequest
	batches        []*sentBatch // in flight, including those that have timed out
	limit          int          // weight of the next batch
	rtt            rtt
	lastReply      time.Time // when the node last answered a batch of reads
	pinging        bool      // see pingAfterFailure
}

// A ReadKind is a set of flags that say how a read is queued.
type ReadKind uint8

// The kinds of reads. Urgent combines with the others.
const (
	Light  ReadKind = 0      // the reply is short
	Heavy  ReadKind = 1 << 0 // the reply can be large
	Urgent ReadKind = 1 << 1 // the read goes before those without this flag
)

// Read sends a read to a node and waits for the reply, or until ctx ends.
//
// The node gets the read after all earlier requests about its key; later requests do not wait for
// the read. The read times out when the node has answered no read for NodeTimeout, so waiting
// behind other reads is not a failure.
func (g *Group) Read(
	ctx context.Context, node int, command *script.Command, kind ReadKind,
) (reply string, err error) {
	r := &readRequest{command: command, weight: 1, urgent: kind&Urgent != 0}
	if kind&Heavy != 0 {
		r.weight = heavyRead
	}
	return g.members[node].reads.read(ctx, r)
}

// ReadMany is like Read for a command that reads the jobs with the given keys. The node gets it
// after the earlier requests about any of these keys. build makes the command for a budget of hash
// fields, which follows the size of the node's batches. After repeated failures the budget is 0.
func (g *Group) ReadMany(
	ctx context.Context, node int, keys []string, build func(budget int) *script.Command,
) (reply string, err error) {
	q := &g.members[node].reads
	q.m.mu.Lock()
	weight := min(q.limit, heavyRead*len(keys))
	busy := slices.DeleteFunc(slices.Clone(keys),
		func(key string) bool { return q.m.sender.byKey[key] == nil })
	q.m.mu.Unlock()
	for _, key := range busy {
		turn := &readRequest{command: &script.Command{Key: key}}
		if _, err := q.read(ctx, turn); err != nil {
			return "", err
		}
	}
	command := build((weight - heavyRead) * fieldsPerWeight)
	return q.read(ctx, &readRequest{command: command, weight: weight})
}

func (q *readQueue) read(ctx context.Context, r *readRequest) (string, error) {
	m := q.m
	r.caller = ctx
	q.submit(r)
	timer := time.NewTimer(m.RequestTimeout())
	defer timer.Stop()
	for {
		select {
		case a := <-r.done:
			return a.Reply, a.Err
		case <-ctx.Done():
			return q.abandon(r)
		case <-timer.C:
		}
		m.mu.Lock()
		left := m.RequestTimeout() - time.Since(q.lastReply)
		m.mu.Unlock()
		if left <= 0 {
			q.pingAfterFailure()
			return q.abandon(r)
		}
		timer.Reset(left)
	}
}

// submit queues r. If the sender has requests about the same key, r is chained behind them, and
// sender.enqueueNext queues it later.
func (q *readQueue) submit(r *readRequest) {
	m := q.m
	r.to = r
	r.read = true
	r.done = make(chan Answer, 1)
	r.deadline = m.Timestamp(time.Now().Add(m.RequestTimeout())) // applies only while r is chained
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.breaker.err(); err != nil {
		r.answered = true
		r.done <- Answer{Err: err, unsent: true}
	} else if head := m.sender.byKey[r.command.Key]; head != nil {
		head.tail.next = &r.Request
		head.tail = &r.Request
	} else {
		q.enqueue(r)
	}
}

// abandon stops waiting for r. It returns the answer if there is one by now.
func (q *readQueue) abandon(r *readRequest) (string, error) {
	q.m.mu.Lock()
	answered := r.answered
	r.answered = true
	q.startBatches() // the batch that blocked the queue may have timed out
	q.m.mu.Unlock()
	if !answered {
		return "", q.m.explainTimeout(errNodeTimeout)
	}
	a := <-r.done
	return a.Reply, a.Err
}

// enqueue is called with m.mu held.
func (q *readQueue) enqueue(r *readRequest) {
	switch {
	case r.command.Script == nil:
		r.answered = true
		r.done <- Answer{}
	case r.urgent:
		q.urgent = append(q.urgent, r)
	default:
		q.others = append(q.others, r)
	}
	q.startBatches()
}

// startBatches starts as many batches as may be in flight. Called with m.mu held.
func (q *readQueue) startBatches() {
	m, now := q.m, time.Now()
	room := min(q.bestRTT().maxInFlight(), maxReadBatches)
	for _, b := range q.batches {
		if now.Sub(b.sentAt) < b.timeout { // a client that ignores deadlines keeps older ones
			room--
		}
	}
	for ; room > 0 && len(q.batches) < maxStuck; room-- {
		b, weight := q.nextBatch(now)
		if b == nil {
			return
		}
		q.batches = append(q.batches, b)
		m.workers.run(func() { q.deliver(b, weight, m.send(b)) })
	}
}

// bestRTT returns the better estimate of the node's round-trip time. Reads take longer than other
// requests, but a client may send nothing else. Called with m.mu held.
func (q *readQueue) bestRTT() *rtt {
	others := &q.m.sender.rtt
	if d := q.rtt.shortest(); d > 0 && (others.shortest() == 0 || d < others.shortest()) {
		return &q.rtt
	}
	return others
}

// nextBatch takes reads up to the limit, and at least one. It returns nil if no read is waiting.
// Called with m.mu held.
func (q *readQueue) nextBatch(now time.Time) (b *sentBatch, weight int) {
	for _, queue := range []*[]*readRequest{&q.urgent, &q.others} {
		for len(*queue) > 0 {
			if r := (*queue)[0]; !r.answered {
				if b == nil { // reads need no order
					b = &sentBatch{timeout: q.m.RequestTimeout(), sentAt: now,
						batch: redisnode.Batch{Distinct: true}}
				} else if weight+r.weight > q.limit {
					return b, weight
				}
				weight += r.weight
				b.requests = append(b.requests, &r.Request)
				b.batch.Calls = append(b.batch.Calls, redisnode.Call{Command: r.command})
			}
			(*queue)[0] = nil
			*queue = (*queue)[1:]
		}
	}
	return b, weight
}

// deliver passes the answers of a batch to the readers, and starts the next batch.
func (q *readQueue) deliver(b *sentBatch, weight int, err error) {
	if err != nil {
		q.pingAfterFailure()
	}
	m, now := q.m, time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	q.batches = slices.DeleteFunc(q.batches, func(other *sentBatch) bool { return other == b })
	for i, r := range b.requests {
		if !r.answered {
			r.answered = true
			r.to.Receive(r, answerOf(&b.batch.Calls[i], err))
		}
	}
	took := now.Sub(b.sentAt)
	if err == nil {
		q.lastReply = now
		q.rtt.add(took, now)
		trip := q.bestRTT().shortest()
		limit := min(max(m.limits.MinorityWait, 8*trip), m.RequestTimeout()) // short for a near node
		q.adjustLimit(weight, took-trip, (limit-trip)/8)
	} else {
		q.limit = max(min(q.limit, weight)/2, heavyRead)
	}
	q.startBatches()
	m.signalIdle()
}

// adjustLimit keeps the time that a batch takes beyond a round trip below the target. The node
// serves no lock while it runs a batch, and a slow network needs time for the replies. Called with
// m.mu held.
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

// dropAll empties the queue and returns the reads that still need an answer. Called with m.mu held.
func (q *readQueue) dropAll() (dropped []*Request) {
	for _, r := range slices.Concat(q.urgent, q.others) {
		if !r.answered {
			r.answered = true
			dropped = append(dropped, &r.Request)
		}
	}
	q.urgent = nil
	q.others = nil
	return dropped
}

// pingAfterFailure sends a small ordinary request after a failed read. The circuit breaker opens
// only if the ping fails too. Without the ping, a client that only reads would wait for a dead node
// every time.
func (q *readQueue) pingAfterFailure() {
	m := q.m
	m.mu.Lock()
	pinging := q.pinging
	q.pinging = true
	m.mu.Unlock()
	if !pinging {
		m.sender.submit(&Request{command: m.commands.Ping(), to: pingReceiver{q},
			deadline: m.Timestamp(time.Now().Add(2 * m.RequestTimeout())), notBefore: sendNow})
	}
}

// A pingReceiver receives the answer to the request of pingAfterFailure.
type pingReceiver struct{ queue *readQueue }

func (p pingReceiver) Receive(*Request, Answer) {
	p.queue.m.mu.Lock()
	defer p.queue.m.mu.Unlock()
	p.queue.pinging = false
}
