package recovery

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

func TestTicksStayUnresolvedInWhicheverOrderTheyAreAdded(t *testing.T) {
	t.Parallel()
	var l localClaims
	for i := range int64(ledger.MaxTicks) {
		l.addUnresolved(time.Unix(i+1, 0))
	}
	overflow := []int64{2000, 3000, 2500, 1000}
	for _, second := range overflow {
		l.addUnresolved(time.Unix(second, 0))
	}
	l.addUnresolved(time.Unix(1, 0)) // the map has it
	for _, second := range overflow {
		if !l.isUnresolved(second * 1000) {
			t.Errorf("the tick at %d s is no longer unresolved", second)
		}
	}
	if l.isUnresolved(500 * 1000) {
		t.Error("a tick before the span has become unresolved")
	}
}
