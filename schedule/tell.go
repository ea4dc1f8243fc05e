package schedule

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
)

// ended reports the end of a run. Runs that went well are only for those who ask for the level Debug,
// but the first one of a replica shows that it works.
func (j *job) ended(e TickEvent, stack []byte) {
	s := j.scheduler
	attrs := []any{"job", safetext.Text(j.name), "at", e.Tick.At, "token", e.Tick.Token, "took", e.Took}
	switch {
	case e.Err != nil:
		attrs = append(attrs, "error", safetext.ShortError(e.Err))
		if stack != nil {
			attrs = append(attrs, "stack", string(stack))
		}
		s.log.Error("schedule: run failed", attrs...)
	case !e.Tick.Manual && !s.ran.Swap(true):
		s.log.Info("schedule: first tick run here; later ones are logged at level Debug", attrs...)
	default:
		s.log.Debug("schedule: tick run", attrs...)
	}
	j.memory.ended(e)
	s.observer.ended(e)
}

// skipped reports a tick that is not run here.
func (j *job) skipped(tick Tick, err error) {
	if !tick.Manual {
		j.sight.claimed(tick.At, err)
	}
	j.scheduler.skips.add(tick.Job, tick.At, err)
	j.memory.refused(tick, err)
	j.scheduler.observer.skipped(TickEvent{Tick: tick, Err: err})
}

// skips log why ticks are not run here, and other trouble that comes with many ticks at once.
type skips struct {
	log     *slog.Logger
	failed  tally
	overlap tally // ticks that nobody runs, because the run before was under way
	missed  tally // ticks that nobody has run
	lost    tally // ticks whose runs have no recorded end
	unfreed tally // run locks
}

// overlapEvery is longer than a minute, because a job can be too slow for ever.
const overlapEvery = 10 * time.Minute

func newSkips(log *slog.Logger) *skips {
	return &skips{log: log, failed: tally{log: log, every: time.Minute,
		one: "schedule: tick not run", many: "schedule: ticks not run",
		over: "schedule: ticks run again"},
		overlap: tally{log: log, every: overlapEvery,
			one: "schedule: tick passed over", many: "schedule: ticks passed over"},
		missed: tally{log: log, every: time.Minute,
			one: "schedule: tick missed", many: "schedule: ticks missed",
			advice: "no replica ran it: start a manual run, or use WithCatchUp"},
		lost: tally{log: log, every: time.Minute,
			one: "schedule: tick lost", many: "schedule: ticks lost",
			advice: "it may have run in part or in full: check its effects before you run it again"},
		unfreed: tally{log: log, every: time.Minute,
			one:  "schedule: run lock is freed in the background",
			many: "schedule: run locks are freed in the background"}}
}

// add logs why a tick is not run here: as a warning, unless another replica has the tick.
func (s *skips) add(job string, at time.Time, err error) {
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, redlock.ErrClosed):
		s.debug("schedule: tick given up", job, at, err)
	case errors.Is(err, ErrTickOverlap):
		s.overlap.add(job, at, err)
	case errors.Is(err, redlock.ErrHeld):
		s.debug("schedule: tick not run here", job, at, err)
	default:
		s.failed.add(job, at, err)
	}
}

// debug logs a tick that is no trouble. Most replicas have one at every instant, so it makes no text
// that nobody wants.
func (s *skips) debug(message, job string, at time.Time, err error) {
	if s.log.Enabled(context.Background(), slog.LevelDebug) {
		s.log.Debug(message, "job", safetext.Text(job), "at", at, "reason", safetext.Error(err))
	}
}

// decided is called when the nodes have decided whose tick that of an instant is.
func (s *skips) decided(at time.Time) { s.failed.decided(at) }

// end writes what has not been said yet.
func (s *skips) end() {
	s.failed.end()
	s.overlap.end()
	s.missed.end()
	s.lost.end()
	s.unfreed.end()
}

// mostNamed is how many jobs a line names.
const mostNamed = 10

// A tally is the log of one kind of trouble. The first tick has a line at once. Those that follow
// are summed up, because in an outage each of hundreds of jobs would write a line every few
// seconds. When a later tick is decided, a line says so at once, and the sum ends. If ticks keep
// failing and running in turns, that is summed up, too.
type tally struct {
	log   *slog.Logger
	every time.Duration // between two lines

	one, many string // messages
	advice    string // what to do; "": the reason says it
	over      string // when ticks are decided again; "": it ends without a word

	mu    sync.Mutex  // guards below
	timer *time.Timer // for the next line; nil: the next tick has a line at once
	ended bool        // that ticks run again was just said, and has to wait for the timer
	trouble
}

// A trouble is what a tally counts.
type trouble struct {
	since, until time.Time // the first and the last tick; zero: there is no trouble
	added        time.Time // when a tick was added last
	fine         bool      // after that, others were decided
	mixed        bool      // others were decided in between
	ticks        int
	untold       int // ticks since the last line
	jobs         map[string]struct{}
	named        []string // the first of the jobs
	why          error
}

func (t *tally) add(job string, at time.Time, err error) { t.addSome(job, at, at, 1, err) }

// addSome adds several ticks of a job, from the first to the last, that have one error.
func (t *tally) addSome(job string, first, last time.Time, ticks int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.count(job, first.UTC(), last.UTC(), ticks)
	if t.timer != nil {
		if t.untold == 0 || namesNodes(err) || !namesNodes(t.why) {
			t.why = err
		}
		t.untold += ticks
		return
	}
	t.warn(t.one, "job", safetext.Text(job), "at", last, "reason", safetext.Error(err))
	t.wait(false)
}

func (t *tally) warn(message string, attrs ...any) {
	if t.advice != "" {
		attrs = append(attrs, "advice", t.advice)
	}
	t.log.Warn(message, attrs...)
}

// count adds ticks to the trouble. Called with t.mu held.
func (t *tally) count(job string, first, last time.Time, ticks int) {
	if t.since.IsZero() {
		t.since, t.until, t.jobs = first, last, make(map[string]struct{})
	}
	if first.Before(t.since) { // it was tried for longer
		t.since = first
	}
	if last.After(t.until) {
		t.until = last
	}
	t.added, t.mixed, t.fine = time.Now(), t.mixed || t.fine, false
	t.ticks += ticks
	if _, known := t.jobs[job]; !known {
		t.jobs[job] = struct{}{}
		if len(t.named) < mostNamed {
			t.named = append(t.named, safetext.Text(job))
		}
	}
}

// wait lets the next line wait; after ended, also one that says that ticks run again. Called with
// t.mu held.
func (t *tally) wait(ended bool) { t.timer, t.ended = time.AfterFunc(t.every, t.next), ended }

// namesNodes reports whether an error says which nodes failed. Under load others only say that
// there was no time to ask.
func namesNodes(err error) bool {
	var round *redlock.RoundError
	return errors.As(err, &round) && len(round.Errs) > 0
}

// next writes the next line, if there is something to say.
func (t *tally) next() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = nil
	switch {
	case t.fine:
		if t.close() {
			t.wait(true)
		}
	case t.untold > 0:
		t.sum()
		t.wait(t.mixed)
	case t.over == "":
		t.close()
	}
}

// sum writes how much there was. Called with t.mu held.
func (t *tally) sum() {
	t.warn(t.many, append(t.span("ticks"), "reason", safetext.Error(reasonOf(t.why)))...)
	t.untold = 0
}

// span says how many ticks of which jobs there were, from the first to the last. Called with t.mu
// held.
func (t *tally) span(ticks string) []any {
	attrs := []any{ticks, t.ticks, "jobs", len(t.jobs), "names", slices.Clone(t.named),
		"since", t.since, "until", t.until}
	if t.mixed {
		attrs = append(attrs, "meanwhile", "other ticks ran")
	}
	return attrs
}

// reasonOf leaves out which of many ticks an error is about.
func reasonOf(err error) error {
	var round *redlock.RoundError
	if !errors.As(err, &round) || len(round.Errs) == 0 {
		return err
	}
	all := *round
	all.Name = ""
	return &all
}

// decided notes that the tick of an instant is decided. If it is later than all that were not, ticks
// run again. After a minute it counts in any case, because a clock may have been ahead.
func (t *tally) decided(at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.since.IsZero() || !at.After(t.until) && time.Since(t.added) < time.Minute {
		return
	}
	t.fine = true
	if t.timer == nil || !t.ended {
		t.ended = t.close()
	}
}

// close ends the trouble and reports whether it wrote a line. A single tick that had its own needs no
// other. It is a warning if no other line has told of these ticks, or if they fail in turns. Called
// with t.mu held.
func (t *tally) close() bool {
	defer func() { t.trouble = trouble{} }()
	if t.over == "" || t.ticks == 1 && t.untold == 0 {
		return false
	}
	level, attrs := slog.LevelInfo, t.span("missed")
	if t.untold == t.ticks || t.mixed && t.untold > 0 {
		level, attrs = slog.LevelWarn, append(attrs, "reason", safetext.Error(reasonOf(t.why)))
	}
	t.log.Log(context.Background(), level, t.over, attrs...)
	return true
}

// end writes what was not said yet. Nothing is added any more.
func (t *tally) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Stop()
	}
	if t.untold > 0 {
		t.sum()
	}
}
