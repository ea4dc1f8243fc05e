package dataset

import (
	"testing"
	"time"
)

func TestReadOnlyClientExplainsTheLengthOfAQuarantine(t *testing.T) {
	t.Parallel()
	const want = "not ready for another 20s: new, restarted or flushed (the quarantine lasts for" +
		" the clients' largest MaxTTL, 10s, and Redis replicas can add 13s)"
	if got := (&WaitError{Left: 20 * time.Second, Larger: 10 * time.Second}).Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
