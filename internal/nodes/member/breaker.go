package member

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

const (
	maxProbeInterval = redisnode.ProbeInterval
	maxProbes        = redisnode.MaxProbes // in flight at once, if the client ignores deadlines
	openingBurst     = 10                  // see firstProbeDelay
)

// ErrJoining is the error of every request to a joining node.
var ErrJoining = fault.ErrJoining

// A breaker is the circuit breaker of a node. While it is open, requests fail at once, and probes
// check whether the node is back. A probe is an empty batch, sent at growing intervals. Probes are
// sent even if no caller needs the node, because keys may have to be released there.
//
// The breaker opens when a batch or a health check fails or times out. A call that merely stops
// waiting for the node does not open it; see package timing.
//
// A failure says nothing about the node once this process has stalled, as a container does that is
// frozen between requests. What was sent before a stall does not open the breaker, and after a
// stall an open breaker lets requests pass until the node fails again. A late timer shows a stall.
// Timers are set for the end of a timeout and also for its middle, because a stall may end just in
// time, and leave no time for the reply. Stalls that keep coming excuse only so much; see stalls.
//
// A failure also says nothing once the node has answered a later batch or probe. What was lost in a
// partition, or with one dead connection, times out when the node may have long been back.
//
// The breaker of a joining node is always open, and sends no probes.
//
// The fields after m are guarded by member.mu.
type breaker struct {
	m *member

	failure  error       // why the breaker is open; nil if it is closed
	timer    *time.Timer // of the next probe
	interval time.Duration
	probes   int       // in flight
	probedAt time.Time // when the last one was sent
	dueAt    time.Time // when the timer should fire
	thawedAt time.Time // when a stall was noticed; zero if the node has failed since

	countsFrom time.Time // the failure of what was sent earlier is ignored
	stalls     stalls
	overload   overload
	openings   *rate.Limiter
}

// excuses reports whether a timer that is so late shows a stall that excuses the node. Called with
// m.mu held.
func (b *breaker) excuses(late time.Duration) bool {
	return b.stalls.excuse(time.Now(), late, b.m.RequestTimeout())
}

// setTimer schedules the next probe. Called with m.mu held.
func (b *breaker) setTimer(d time.Duration) {
	b.dueAt = time.Now().Add(d)
	if b.timer == nil {
		b.timer = time.AfterFunc(d, b.probeWhenDue)
	} else {
		b.timer.Reset(d)
	}
}

// isOutdated reports whether the process has stalled since the node last failed. Called with m.mu
// held.
func (b *breaker) isOutdated() bool {
	if b.failure != nil && b.timer != nil && b.excuses(time.Since(b.dueAt)) {
		b.thawedAt = time.Now()
		b.dueAt = time.Now()
		b.m.guard.ForgetDataset() // as in repeatHandshake, because requests pass from now on
	}
	return !b.thawedAt.IsZero()
}

// predatesStall reports whether the process has stalled since something was sent at sentAt. Called
// with m.mu held.
func (b *breaker) predatesStall(sentAt time.Time) bool {
	return b.isOutdated() && sentAt.Before(b.thawedAt)
}

// err returns why no request can be sent now, or nil. Called with m.mu held.
func (b *breaker) err() error {
	switch {
	case b.m.closed:
		return errClosed
	case b.isOutdated():
		return nil
	case IsTimeout(b.failure):
		return b.m.explainTimeout(b.failure)
	}
	return b.failure
}

// isOpen reports whether no request can be sent now.
func (b *breaker) isOpen() bool {
	b.m.mu.Lock()
	defer b.m.mu.Unlock()
	return b.err() != nil
}

// ignoreBefore keeps what was sent before t from opening the breaker. Called with m.mu held.
func (b *breaker) ignoreBefore(t time.Time) {
	b.countsFrom = clock.Later(b.countsFrom, t)
}

// open opens the breaker because what was sent at sentAt has failed, unless it is open already or
// the failure no longer counts. The caller must answer the dropped requests, which were not sent.
// Called with m.mu held.
func (b *breaker) open(err error, sentAt time.Time) (dropped []*Request, opened bool) {
	m := b.m
	if b.err() != nil || b.countsFrom.After(sentAt) || m.node.IsTestServer() {
		return nil, false
	}
	opened = b.failure == nil
	b.failure = err
	b.interval = b.firstProbeDelay(err)
	b.thawedAt = time.Time{}
	b.setTimer(b.interval)
	m.guard.ReleaseServer()
	return m.dropUnsent(), opened
}

// firstProbeDelay returns the time from a failure to the first probe. It is long if the breaker
// keeps opening: a server may answer each probe and close the connection at each request, and an
// application's client then dials every time. A timeout has taken its time already.
func (b *breaker) firstProbeDelay(failure error) time.Duration {
	if IsTimeout(failure) || b.openings.Allow() {
		return timing.FirstProbeDelay
	}
	return maxProbeInterval
}

// probeIfOpen closes the breaker at once if the node is back, not only at the next scheduled probe.
func (b *breaker) probeIfOpen() {
	if b.isOpen() {
		b.probe()
	}
}

// probeWhenDue spreads unanswered probes over a long timeout. If all were sent at its start, none
// could find the node until its end.
func (b *breaker) probeWhenDue() {
	m := b.m
	m.mu.Lock()
	timeout := m.RequestTimeout()
	// The margin lets the oldest probe time out before the next one needs its place.
	wait := timeout/maxProbes + timing.FirstProbeDelay - time.Since(b.probedAt)
	followsProbe := b.probes > 0 && wait > 0 && timeout > maxProbeInterval
	early := !b.isOutdated() && followsProbe && !m.closed
	if early {
		b.setTimer(min(wait, b.interval))
	}
	m.mu.Unlock()
	if !early {
		b.probe()
	}
}

// probe sends one probe, and closes the breaker if the node answers.
func (b *breaker) probe() {
	m := b.m
	m.mu.Lock()
	if m.closed || b.failure == nil || m.isJoining() {
		m.mu.Unlock()
		return
	}
	b.interval = min(2*b.interval, maxProbeInterval)
	b.setTimer(b.interval)
	if b.probes >= maxProbes {
		m.mu.Unlock()
		return
	}
	b.probes++
	sentAt := time.Now()
	b.probedAt = sentAt
	m.mu.Unlock()

	ctx, cancel := context.WithTimeout(context.Background(), m.RequestTimeout())
	err := m.guard.Exec(ctx, &redisnode.Batch{})
	cancel()
	ran := false
	if err == nil {
		ran, err = b.repeatHandshake(time.Since(sentAt))
	}

	m.mu.Lock()
	answered, stillOpen := ran && err == nil, b.failure != nil
	recovered := answered && stillOpen && !m.closed
	if recovered {
		b.failure = nil
		b.thawedAt = time.Time{}
		b.timer.Stop()
		b.ignoreBefore(sentAt)
		b.stalls.reset()
	} else if err != nil && stillOpen && !b.predatesStall(sentAt) {
		b.failure = err
		b.thawedAt = time.Time{}
	}
	m.mu.Unlock()
	_ = m.updateAccess()
	if recovered {
		m.healthChanged(nil)
		m.pending.retry()
	} else if diagnosis.IsRefusal(err) { // such as a server that is back with another password
		m.guard.ReportCheck(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	b.probes--
	m.signalIdle()
}

// repeatHandshake runs the handshake with a node that is back. If the node lost its data, its
// quarantine thus starts now and not at the next vote request. roundTrip is that of the probe.
//
// The handshake runs before the breaker closes. Otherwise a request would have to fit it into its
// own timeout, which is too short for a distant node.
func (b *breaker) repeatHandshake(roundTrip time.Duration) (ran bool, err error) {
	m, began := b.m, time.Now()
	m.mu.Lock()
	if b.failure == nil || b.overload.hasHandshake(roundTrip, began) { // another probe was faster
		m.mu.Unlock()
		return false, nil
	}
	b.overload.startHandshake(began)
	m.guard.ForgetDataset()
	m.mu.Unlock()
	err = b.handshake()
	m.mu.Lock()
	defer m.mu.Unlock()
	b.overload.endHandshake(began)
	return true, err
}

// handshake runs the guard's handshake. Meanwhile, other probes of an overloaded node have usually
// made new connections, which the guard must check. handshake does that too: a request has no time
// for two round trips to such a node, and would open the breaker again.
func (b *breaker) handshake() error {
	m, began := b.m, time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), guard.HandshakeTrips*m.RequestTimeout())
	defer cancel()
	refusal, err := m.guard.Handshake(ctx)
	if err != nil {
		return err
	}
	m.mu.Lock()
	staysOverloaded := b.overload.noteHandshake(time.Since(began), m.RequestTimeout())
	stillOpen := b.failure != nil
	m.mu.Unlock()
	if staysOverloaded && stillOpen && refusal == nil {
		_, err = m.guard.Handshake(ctx)
	}
	return err
}
