package main

import (
	"fmt"
	"testing"

	"github.com/quorumlock/quorumlock/schedule"
)

// The replica that skips a tick may be the only one that knows: the others can read the tick's
// record before it is marked as skipped.
func TestRefusedRecordRecognizesSkippedTicks(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]string{
		fmt.Errorf("%w (in progress): %w", schedule.ErrTickOverlap, schedule.ErrTickTaken): skipped,
		fmt.Errorf("%w (skipped: in progress)", schedule.ErrTickTaken):                     skipped,
		schedule.ErrTickTaken: taken,
	} {
		if got := refusedRecord(schedule.Tick{}, err).Why; got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}
