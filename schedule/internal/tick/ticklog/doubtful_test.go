package ticklog

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// The operator checks the ticks from since to until, so these must include each tick whose own
// warning the log leaves out.
func TestADoubtNamesTheWholeSecondsThatItCovers(t *testing.T) {
	t.Parallel()
	at := func(ms int) time.Time {
		return time.Date(2000, 1, 1, 3, 0, 0, ms*int(time.Millisecond), time.UTC)
	}
	var out strings.Builder
	log, reason := New(slog.New(slog.NewTextHandler(&out, nil))), errors.New("no leader")
	log.Doubtful("", at(666), at(9169), reason)
	log.Doubtful("", at(0), at(0), reason)
	log.Doubtful("", at(9900), at(9900), reason)
	log.Flush()
	const period = "since=2000-01-01T03:00:00.000Z until=2000-01-01T03:00:09.999Z"
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, period) {
		t.Errorf("got %s, want one line with %s", got, period)
	}
}
