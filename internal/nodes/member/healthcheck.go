package member

import (
	"context"
	"runtime"
	"time"
	"weak"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

const (
	// A dataset can change while the connection stays up: by FLUSHALL, or behind a proxy. So the
	// health check runs at least once per MaxTTL, within these limits.
	minCheckInterval = redisnode.PingInterval / 2
	maxCheckInterval = 2 * redisnode.PingInterval
	// checkRetryDelay is the interval while the node cannot be admitted, for example because it is
	// still loading its data.
	checkRetryDelay = time.Second
	// trialInterval is the time between two trial writes to a node that has refused nothing. A node
	// that refuses all writes is noticed sooner, because it also refuses the client's list of nodes.
	trialInterval = 5 * time.Minute
)

// A healthCheck repeats the handshake with one node: periodically, and whenever the connection
// breaks. A restarted node's quarantine starts only at the first handshake. So the handshake runs
// at once, and not when a caller next needs the node.
//
// The health check keeps a Pub/Sub subscription open, because only such a connection reports a
// break without a request. An idle client thus notices a restart within a second, a power failure
// within about 8 s, and a flush within 10 s. The waiters' connection would not do, because their
// subscriptions come and go.
//
// The fields after triedAt are guarded by member.mu.
type healthCheck struct {
	m       *member
	hints   *hints
	triedAt time.Time // of the last trial write that passed; only for the running check

	listener redisnode.Listener
	timer    *time.Timer     // of the next check; nil if health checks were not started
	ctx      context.Context // ends when the member is closed
	cancel   context.CancelFunc
	running  bool
	rerun    bool          // another check was requested while one was running
	finished chan struct{} // closed when the latest check has ended; nil before the first
}

// StartHealthChecks checks each node in the background, until the group is closed or garbage
// collected. It does not block. Call it at most once.
func (g *Group) StartHealthChecks() {
	var listeners []redisnode.Listener
	for _, m := range g.members {
		listeners = append(listeners, m.health.start())
	}
	g.hints.share(listeners)
	if g.HasConnections() { // in-memory nodes have no goroutines to end
		g.cleanup = runtime.AddCleanup(g, func(listeners []redisnode.Listener) {
			for _, l := range listeners {
				l.Close()
			}
		}, listeners)
		runtime.AddCleanup(g, (*workers).dismiss, g.workers)
	}
}

// start opens the subscription and sets the timer. Both hold only a weak pointer to the member, so
// that a client that was never closed can be garbage collected.
func (h *healthCheck) start() redisnode.Listener {
	m, weakMember := h.m, weak.Make(h.m)
	listener := m.node.Listen(func(event redisnode.Event) {
		switch m := weakMember.Value(); {
		case m == nil:
		case event.Channel == m.health.hints.channel:
			m.health.hints.receive(event)
		default:
			m.health.connectionChanged(event)
		}
	})
	if m.isJoining() || m.node.IsTestServer() {
		listener.Close()
		return listener
	}
	m.mu.Lock()
	h.listener = listener
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.timer = time.AfterFunc(h.untilNext(), func() {
		if m := weakMember.Value(); m != nil {
			m.health.run()
		}
	})
	if !m.HasConnections() {
		h.timer.Stop()
	}
	m.mu.Unlock()
	listener.Subscribe(m.commands.WaiterChannel(""))
	return listener
}

// stop ends the health checks. Called with m.mu held.
func (h *healthCheck) stop() {
	if h.timer != nil {
		h.timer.Stop()
		h.listener.Close()
		h.cancel()
	}
}

// untilNext returns the time until the next check. The checks of all nodes coincide with the
// subscriptions' pings, so an idle process wakes only once. A wake-up costs more than the requests.
func (h *healthCheck) untilNext() time.Duration {
	interval := min(max(h.m.settings.MaxTTL, minCheckInterval), maxCheckInterval)
	interval = interval.Truncate(minCheckInterval)
	return interval - h.m.Timestamp(time.Now())%interval
}

// connectionChanged starts a check when the connection breaks or is established, because another
// server may answer then. In-memory nodes are checked only after a break. Otherwise a check could
// use up a dropped reply that a test has set up for its own call.
func (h *healthCheck) connectionChanged(event redisnode.Event) {
	m := h.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.closed && (event.Kind == redisnode.Broken || m.HasConnections()) {
		m.guard.Reconnected()
		m.needsTrial.Store(true)
		go h.run() // no timer: see clock.TimerDelay
	}
}

// run checks the node once, and schedules the next check. If the node does not answer, its circuit
// breaker opens, and the first successful probe runs the handshake.
func (h *healthCheck) run() {
	m := h.m
	m.mu.Lock()
	h.rerun = h.running // a check that is in progress runs once more
	if m.closed || h.running {
		m.mu.Unlock()
		return
	}
	h.running = true
	h.finished = make(chan struct{})
	defer close(h.finished)
	m.mu.Unlock()

	began, timeout := time.Now(), guard.HandshakeTrips*m.RequestTimeout()
	lateHalfway, lateAtEnd := watchForStall(timeout/2), watchForStall(timeout)
	refusal, err := h.check()
	late := max(lateHalfway(), lateAtEnd())
	if err == nil && !m.breaker.isOpen() {
		m.guard.CheckServers(h.ctx, timeout, h.untilNext())
		m.guard.SweepSpares(h.ctx, timeout) // also after a refusal: the spares may fill the memory
	}

	m.mu.Lock()
	var dropped []*Request
	opened := false
	if err != nil && !m.breaker.excuses(late) {
		dropped, opened = m.breaker.open(err, began)
	}
	h.scheduleNext(refusal)
	h.running = false
	h.rerun = false
	m.signalIdle()
	m.mu.Unlock()
	answerAll(dropped, Answer{Err: err, unsent: true})
	_ = m.updateAccess()
	if opened {
		m.healthChanged(err)
	}
}

// scheduleNext schedules the next check, if one is needed. refusal is why the node did not vote at
// this check. Called with m.mu held.
func (h *healthCheck) scheduleNext(refusal error) {
	m := h.m
	switch {
	case m.closed:
	case m.node.IsTestServer():
		h.stop()
		go m.health.hints.replaceShared(m)
	case h.rerun:
		go h.run()
	case !m.HasConnections(): // a recurring timer would keep a test's virtual time running
	case refusal != nil:
		h.timer.Reset(checkRetryDelay)
	default:
		h.timer.Reset(h.untilNext())
	}
}

// check runs the handshake and any trial write that is due, unless the node is a test server,
// is failing or has just refused a vote.
func (h *healthCheck) check() (refusal, err error) {
	m := h.m
	if m.node.IsTestServer() {
		return nil, nil
	}
	if m.breaker.isOpen() {
		m.breaker.probe()
		return nil, nil
	}
	if refusal := m.guard.BackoffErr(); refusal != nil {
		h.keepIfLasting(refusal)
		return refusal, nil
	}
	ctx, cancel := context.WithTimeout(h.ctx, guard.HandshakeTrips*m.RequestTimeout())
	defer cancel()
	refusal, err = m.fullHandshake(ctx)
	// Other connections in the pool may have broken too.
	for first := true; shouldRetry(ctx, err, first); first = false {
		refusal, err = m.fullHandshake(ctx)
	}
	if err == nil {
		h.keepIfLasting(refusal)
		m.guard.UpdateBackoff(refusal)
		m.warnIfCannotConnect()
		m.mu.Lock()
		m.breaker.stalls.reset()
		m.mu.Unlock()
	}
	if err == nil && refusal == nil && m.HasConnections() {
		refusal = h.tryWriteIfDue(ctx)
		if !m.node.IsTestServer() {
			m.workers.stay.Store(true)
		}
	}
	return refusal, err
}

// keepIfLasting records an error reply like that to a trial write, because this check sends none.
// The node then counts as refusing until it passes a trial, and not only until its next INFO. A
// node that is loading its data needs no trial, because its next admission shows the end.
func (h *healthCheck) keepIfLasting(refusal error) {
	reply := redisnode.ReplyText(refusal)
	if h.m.HasConnections() && reply != "" && redisnode.ErrorCode(reply) != "LOADING" {
		_ = h.m.recordTrial(refusal)
	}
}

// tryWriteIfDue sends a trial write, unless the node has passed one recently and has refused
// nothing since. The result is only for reports, so a trial without an answer opens no circuit
// breaker.
func (h *healthCheck) tryWriteIfDue(ctx context.Context) (refusal error) {
	needed, refused := h.m.needsTrial.Swap(false), h.m.guard.SawErrorReply()
	if !needed && !refused && time.Since(h.triedAt) < trialInterval {
		return nil
	}
	h.triedAt = time.Time{}
	refusal, err := h.m.tryWrite(ctx)
	if refusal == nil && err == nil {
		h.triedAt = time.Now()
	}
	if redisnode.HasCode(refusal, "READONLY") { // although the handshake has just found a primary
		h.m.guard.ReportCheck(refusal)
	}
	return refusal
}

// AwaitHealthChecks blocks until the health checks that are running now have ended, or for at most
// limit. A request that follows can use their connections, so an idle client needs no second one.
func (g *Group) AwaitHealthChecks(limit time.Duration) {
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	for _, m := range g.members {
		m.mu.Lock()
		finished, running := m.health.finished, m.health.running && m.breaker.err() == nil
		m.mu.Unlock()
		if !running {
			continue
		}
		select {
		case <-finished:
		case <-timeout.C:
			return
		}
	}
}

// awaitIdle blocks until the running check has ended, or until ctx ends. It waits for a second
// check too, because a new subscription asks for one during the first.
func (h *healthCheck) awaitIdle(ctx context.Context) {
	for range 2 {
		h.m.mu.Lock()
		finished, running := h.finished, h.running
		h.m.mu.Unlock()
		if !running {
			return
		}
		select {
		case <-finished:
		case <-ctx.Done():
		}
	}
}

// Identify runs the first handshake with the given nodes, which shows which are test servers.
// It blocks for at most NodeTimeout. A failure is left to the health check.
func (g *Group) Identify(nodes vote.Set) {
	askEach(context.Background(), g, nodes, func(m *member, ctx context.Context) (error, bool) {
		_, err := m.fullHandshake(ctx)
		return err, err == nil
	})
}
