package member

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

func TestAProbeSkipsItsHandshakeOnlyWhileTheNodeIsOverloaded(t *testing.T) {
	t.Parallel()
	const timeout, slow, prompt = 2500 * time.Millisecond, time.Second, 70 * time.Millisecond
	began := time.Unix(1, 0)
	for name, c := range map[string]struct {
		event func(*overload)
		probe time.Duration
		skips bool
	}{
		"slow batch":       {func(o *overload) { o.noteBatch(slow, timeout) }, slow, true},
		"prompt batch":     {func(o *overload) { o.noteBatch(prompt, timeout) }, slow, false},
		"prompt handshake": {func(o *overload) { o.noteHandshake(prompt, timeout) }, slow, false},
		"renewal":          {func(o *overload) { o.noteRequest(script.Extend) }, slow, false},
		"prompt probe":     {func(*overload) {}, prompt, false},
		"handshake ended":  {func(o *overload) { o.endHandshake(began) }, slow, false},
		"older one ended":  {func(o *overload) { o.endHandshake(began.Add(-slow)) }, slow, true},
	} {
		var o overload
		o.noteBatch(prompt, timeout)
		o.noteHandshake(2*slow, timeout)
		o.startHandshake(began)
		c.event(&o)
		if got := o.hasHandshake(c.probe, began.Add(maxProbeInterval)); got != c.skips {
			t.Errorf("%s: skips the handshake: %v, want %v", name, got, c.skips)
		}
	}
}

func TestAProbeOfADistantNodeSkipsNoHandshake(t *testing.T) {
	t.Parallel()
	const timeout, roundTrip = 250 * time.Millisecond, 70 * time.Millisecond
	began := time.Unix(1, 0)
	var o overload
	o.noteBatch(roundTrip, timeout)
	o.noteHandshake(2*roundTrip, timeout)
	o.startHandshake(began)
	if o.hasHandshake(roundTrip, began.Add(roundTrip)) {
		t.Error("the probe waits for a handshake that may be lost, want it to run its own")
	}
}
