package fleettest

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
)

// WantRunsAfter checks which ticks ran after the given offset. All offsets count from zero.
func WantRunsAfter(
	t *testing.T, record *ticktest.Record, zero time.Time, after time.Duration, want []time.Duration,
) {
	t.Helper()
	var got []time.Duration
	for _, run := range record.Runs("") {
		if offset := run.At.Sub(zero); offset > after {
			got = append(got, offset)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got runs of %v, want %v", got, want)
	}
}

// DescribeReport describes a call of Observer.Missed, as in "3 lost with 2 earlier". The first
// number is the tick's offset in minutes. An offset between two minutes is printed as a duration,
// as in "16m23s lost".
func DescribeReport(offset time.Duration, err error, earlier int) string {
	text := offset.String()
	if offset%time.Minute == 0 {
		text = fmt.Sprint(offset.Minutes())
	}
	switch {
	case errors.Is(err, recovery.ErrTickLost):
		text += " lost"
	case errors.Is(err, recovery.ErrTickMissed):
		text += " missed"
	default:
		text += " " + err.Error()
	}
	if earlier != 0 {
		text += fmt.Sprintf(" with %d earlier", earlier)
	}
	return text
}
