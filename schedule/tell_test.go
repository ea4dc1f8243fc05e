package schedule

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

// A journal is the log of a process: its lines, each with its time.
type journal struct {
	mu   sync.Mutex // guards below
	text bytes.Buffer
}

func (l *journal) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// lines returns the lines with this text, the oldest first.
func (l *journal) lines(with string) (found []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.text.String()) {
		if strings.Contains(line, with) {
			found = append(found, strings.TrimSpace(line))
		}
	}
	return found
}

// most returns how many lines there are in the fullest minute.
func (l *journal) most() (most int) {
	minutes := map[string]int{}
	for _, line := range l.lines("time=") {
		minute := line[:len("time=2000-01-01T00:00")]
		minutes[minute]++
		most = max(most, minutes[minute])
	}
	return most
}

// logging makes a replica whose client and scheduler write a journal, from a level on.
func (f *fleet) logging(name string, level slog.Level) (*replica, *journal) {
	f.Helper()
	l := &journal{}
	log := slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: level}))
	c, err := f.nodes.Client(redlock.Config{Identity: name, Logger: log})
	if err != nil {
		f.Fatal(err)
	}
	s, err := New(c, WithObserver(&Observer{Skipped: f.skip}))
	if err != nil {
		f.Fatal(err)
	}
	return &replica{Scheduler: s, fleet: f, name: name, client: c}, l
}

// A majority of the nodes is down for five minutes, under jobs that are due every 5 s. The log
// says what is wrong, since when, and what it costs, and that it is over; but not for every tick.
func TestAnOutageIsALineAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		r, log := f.logging("a", slog.LevelInfo)
		for i := range 20 {
			r.job(fmt.Sprint("job-", i), gocron.DurationJob(5*time.Second), 0)
		}
		r.Start()
		time.Sleep(time.Minute + time.Second)
		f.nodes.Node(0).Stop()
		f.nodes.Node(1).Stop()
		time.Sleep(5 * time.Minute)
		f.nodes.Node(0).Start()
		f.nodes.Node(1).Start()
		time.Sleep(5 * time.Minute)
		r.stop()
		if most := log.most(); most > 6 { // lost and missed ticks have a line each
			t.Errorf("%d lines in a minute, want 6 at most:\n%s", most, strings.Join(log.lines(""), "\n"))
		}
		lines := log.lines("ticks not run")
		if len(lines) != 5 {
			t.Fatalf("%d lines that sum up, want one a minute:\n%s", len(lines),
				strings.Join(log.lines(""), "\n"))
		}
		for _, says := range []string{" ticks=9", " jobs=20 ", "since=2000-01-01T00:01:05.000Z",
			"node-0:6379", "node-1:6379", "refused"} {
			if !strings.Contains(lines[3], says) {
				t.Errorf("got %s, want it to say %s", lines[3], says)
			}
		}
		if over := log.lines("ticks resumed"); len(over) != 1 {
			t.Errorf("got %q, want one line when it is over", over)
		}
	})
}

// The next tick that runs ends the sum, and a line says so at once. A later outage has a sum of its
// own.
func TestTheSumEndsWhenTicksRunAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		r, log := f.logging("a", slog.LevelInfo)
		r.job("job", gocron.DurationJob(10*time.Second), 0)
		r.Start()
		for range 2 { // at 0:35 and 5:35
			time.Sleep(35 * time.Second)
			f.nodes.Node(0).Stop()
			f.nodes.Node(1).Stop()
			time.Sleep(100 * time.Second)
			f.nodes.Node(0).Start()
			f.nodes.Node(1).Start()
			time.Sleep(165 * time.Second)
		}
		r.stop()
		over := log.lines("ticks resumed")
		if len(over) != 2 {
			t.Fatalf("got %q, want a line at the end of each outage", log.lines(""))
		}
		for i, says := range []string{
			"missed=10 jobs=1 names=[job] since=2000-01-01T00:00:40.000Z until=2000-01-01T00:02:10.000Z",
			"missed=10 jobs=1 names=[job] since=2000-01-01T00:05:40.000Z until=2000-01-01T00:07:10.000Z",
		} {
			// The nodes vote again after 15 s, and the tick of 20 s past is run then.
			at := []string{"time=2000-01-01T00:02:25", "time=2000-01-01T00:07:25"}[i]
			if !strings.Contains(over[i], says) || !strings.HasPrefix(over[i], at) {
				t.Errorf("got %s, want %s and %s", over[i], at, says)
			}
		}
		for _, line := range log.lines("ticks not run") {
			if !strings.Contains(line, " until=") {
				t.Errorf("got %s, want it to say until when", line)
			}
		}
	})
}

// A newcomer wants to see that it works, and others not a line for each run.
func TestRunsAreLoggedIfAsked(t *testing.T) {
	t.Parallel()
	for level, want := range map[slog.Level]int{slog.LevelInfo: 1, slog.LevelDebug: 3} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 3)
			r, log := f.logging("a", level)
			r.job("job", everySecond(), 20*time.Millisecond)
			r.Start()
			time.Sleep(3*time.Second + rest)
			r.stop()
			lines := log.lines("run finished")
			if len(lines) != want || !strings.Contains(lines[0], "first run finished") ||
				!strings.Contains(lines[0], "job=job at=2000-01-01T00:00:01.000Z") ||
				!strings.Contains(lines[0], "took=20ms") {
				t.Errorf("%v: got %q, want %d, and the first to say so", level, lines, want)
			}
		})
	}
}

// A job takes longer than its interval. Its owner is told at once which one, and then how often, but
// not for each tick nor on each replica.
func TestSlowJobsAreTold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*replica
		var logs []*journal
		for _, name := range names(3) {
			r, log := f.logging(name, slog.LevelInfo)
			r.job("slow", everySecond(), 2500*time.Millisecond)
			r.Start()
			all, logs = append(all, r), append(logs, log)
		}
		time.Sleep(15*time.Minute + rest)
		f.stop(all)
		ticks := 0
		for _, log := range logs {
			first, sums := log.lines(`msg="schedule: tick skipped`), log.lines(`msg="schedule: ticks skipped`)
			if len(first) != 1 || len(sums) != 2 || !strings.Contains(first[0], "job=slow") {
				t.Errorf("got %q, want one line at once, and then one in ten minutes", log.lines(""))
				continue
			}
			var n int
			_, last, _ := strings.Cut(sums[len(sums)-1], "ticks=")
			if _, err := fmt.Sscan(last, &n); err != nil {
				t.Error(err)
			}
			ticks += n
		}
		if passed := 900 - len(f.record.Runs("slow")); ticks != passed {
			t.Errorf("the sums say %d ticks, want %d", ticks, passed)
		}
	})
}

func TestAHugeErrorIsCutInTheLog(t *testing.T) {
	inFleet(t, func(f *fleet) {
		r, log := f.logging("a", slog.LevelWarn)
		huge := "disk full" + strings.Repeat("\x1b", 1<<20)
		for name, run := range map[string]func(context.Context, Tick) error{
			"fails":  func(context.Context, Tick) error { return errors.New(huge) },
			"panics": func(context.Context, Tick) error { panic(huge) },
		} {
			if _, err := r.Add(name, everyMinute(), run); err != nil {
				f.Fatal(err)
			}
		}
		r.Start()
		time.Sleep(90 * time.Second)
		r.stop()
		lines := log.lines("disk full")
		if len(lines) != 2 || max(len(lines[0]), len(lines[1])) > 16<<10 {
			f.Errorf("got %d lines: %.300q; want two of at most 16 KiB", len(lines), lines)
		}
		if _, err := r.Add(huge, everyMinute(), nil); err == nil || len(err.Error()) > 2<<10 {
			f.Errorf("Add: got %.300v, want a short error", err)
		}
	})
}
