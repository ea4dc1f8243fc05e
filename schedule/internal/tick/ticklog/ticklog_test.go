package ticklog

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// output collects the lines of a slog.TextHandler, which writes one line per call.
type output struct {
	mu    sync.Mutex // guards lines
	lines []string
}

func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lines = append(o.lines, string(line))
	return len(line), nil
}

func (o *output) all() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.lines)
}

func newLog(level slog.Level) (*Log, *output) {
	out := new(output)
	return New(slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level}))), out
}

// Every second tick fails for ten minutes. The log still has about one line per minute, and says
// that other ticks ran.
func TestIntermittentFailuresAreSummarized(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log, out := newLog(slog.LevelWarn)
		for range 300 {
			log.NotRun("job", time.Now(), claim.ErrTickUndecided)
			time.Sleep(time.Second)
			log.Decided(time.Now())
			time.Sleep(time.Second)
		}
		log.Flush()
		lines := out.all()
		perMinute, busiest := make(map[string]int), 0
		for _, line := range lines {
			minute := line[:len("time=2000-01-01T00:00")]
			perMinute[minute]++
			busiest = max(busiest, perMinute[minute])
		}
		if len(lines) < 10 || len(lines) > 12 || busiest > 3 {
			t.Fatalf("got %d lines, want about one per minute: %q", len(lines), lines)
		}
		if last := lines[len(lines)-1]; !strings.Contains(last, `meanwhile="other ticks ran"`) {
			t.Errorf("got %s, want it to say that other ticks ran", last)
		}
	})
}

// An isolated failure is logged at once, and gets no summary and no "ticks resumed".
func TestRareFailuresAreLoggedIndividually(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log, out := newLog(slog.LevelInfo)
		for i := range 3 {
			log.NotRun("job", time.Now(), claim.ErrTickUndecided)
			if lines := out.all(); len(lines) != i+1 {
				t.Errorf("after failure %d: got %q, want one line per failure", i+1, lines)
			}
			time.Sleep(time.Minute / 2)
			log.Decided(time.Now())
			time.Sleep(time.Hour)
		}
		log.Flush()
		if lines := out.all(); len(lines) != 3 {
			t.Errorf("got %q, want only the 3 failures", lines)
		}
	})
}

// A slow poll must not hide the run of another job that hangs.
func TestASummaryKeepsTheAdviceForALongRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log, out := newLog(slog.LevelWarn)
		log.NotRun("poll", time.Now(), claim.ErrTickOverlap)
		log.SkippedByLongRun("export", time.Now(), claim.ErrTickOverlap)
		log.NotRun("poll", time.Now(), claim.ErrTickOverlap)
		log.Flush()
		lines := out.all()
		if len(lines) != 2 || strings.Contains(lines[0], hangAdvice) ||
			!strings.Contains(lines[1], `long_run=export advice="`+hangAdvice) {
			t.Errorf("got %q, want two lines, and the advice to cancel only in the second", lines)
		}
	})
}
