package member

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// overload keeps the handshakes of a breaker from prolonging the overload of a node.
//
// The probes of a slow node overlap, and each that is answered runs a handshake, which costs the
// server more than two locks. A fleet whose breakers keep opening would leave it no time for locks.
//
// On other nodes, the overlap saves held locks: one handshake may be lost with its connection. So a
// node counts as overloaded only from a slow handshake until a prompt handshake, a prompt batch or
// a renewal. A slow probe would not show an overload: it may have waited for the end of a stall.
type overload struct {
	active      bool
	handshakeAt time.Time     // when the newest handshake began; zero if it has ended
	shortest    time.Duration // of all round trips; in an overload, all recent ones are slow
}

// hasHandshake reports whether a probe should skip its handshake, because the node is overloaded
// and an earlier probe's handshake is still in flight. roundTrip is how long this probe took. If
// the earlier handshake is overdue at that speed, it may be lost, and no longer counts.
func (o *overload) hasHandshake(roundTrip time.Duration, now time.Time) bool {
	return o.active && now.Sub(o.handshakeAt) < guard.HandshakeTrips*roundTrip
}

// startHandshake notes that a handshake begins.
func (o *overload) startHandshake(now time.Time) { o.handshakeAt = now }

// endHandshake notes that a handshake has ended, with or without an answer.
func (o *overload) endHandshake(began time.Time) {
	if o.handshakeAt.Equal(began) {
		o.handshakeAt = time.Time{}
	}
}

// noteHandshake notes how long the node took to answer a handshake, which usually has two round
// trips. timeout is that of a request. It reports whether the node has stayed overloaded.
func (o *overload) noteHandshake(took, timeout time.Duration) (persists bool) {
	wasActive := o.active
	o.noteRoundTrip(took / 2)
	o.active = o.isSlow(took/2, timeout)
	return wasActive && o.active
}

// noteBatch notes how long the node took to answer a batch.
func (o *overload) noteBatch(took, timeout time.Duration) {
	o.noteRoundTrip(took)
	o.active = o.active && o.isSlow(took, timeout)
}

// noteRequest notes that a request is submitted. A held lock has no time to wait for a lost
// handshake, so a renewal lets handshakes overlap again.
func (o *overload) noteRequest(s *script.Script) {
	o.active = o.active && s != script.Extend
}

// noteRoundTrip keeps the shortest round trip.
func (o *overload) noteRoundTrip(took time.Duration) {
	if o.shortest == 0 || took < o.shortest {
		o.shortest = max(took, time.Microsecond)
	}
}

// isSlow reports whether a round trip exceeds the shortest by more than the time between unanswered
// probes. So a node is not slow just because it is distant.
func (o *overload) isSlow(roundTrip, timeout time.Duration) bool {
	return roundTrip-o.shortest > timeout/maxProbes
}
