package quorum

import (
	"fmt"
	"time"
)

// A WaitError is why a node gives no vote yet.
type WaitError struct {
	Left    time.Duration // by the node's clock, when it answered
	Stepped bool          // its clock was stepped; else its memory is new

	// Larger is the MaxTTL of another client, if the node waits so long because of that, and Own that
	// of this one. Own is 0 for a client that only looks.
	Larger, Own time.Duration
}

// waitError is for a node whose memory is new.
func (e *Engine) waitError(left time.Duration) *WaitError {
	w := &WaitError{Left: max(left, 0)}
	if largest := e.largest.Load().d; largest > e.set.MaxTTL {
		w.Larger = largest
		if !e.set.LookOnly {
			w.Own = e.set.MaxTTL
		}
	}
	return w
}

// WhyWaits says why nodes whose memory is new give no vote for that much longer.
func (e *Engine) WhyWaits(left time.Duration) string { return e.waitError(left).why() }

func (e *WaitError) Error() string {
	return fmt.Sprintf("not voting for another %v: %s", e.Left.Round(time.Millisecond), e.why())
}

func (e *WaitError) why() string {
	switch {
	case e.Stepped:
		return "its clock was stepped"
	case e.Larger == 0:
		return "new, restarted or flushed"
	}
	why := fmt.Sprintf("new, restarted or flushed %v ago, and another client has MaxTTL %v",
		max(e.Larger-e.Left, 0).Round(time.Second), e.Larger)
	if e.Own != 0 {
		why += fmt.Sprintf(" (yours: %v). Use the same MaxTTL everywhere", e.Own)
	}
	return why
}
