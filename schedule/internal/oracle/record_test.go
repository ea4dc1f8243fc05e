package oracle

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/schedule"
)

// A record holds what all replicas of one service have done.
type record struct {
	service string
	program program
	trace   *seeded.Trace

	mu      sync.Mutex // guards the fields below
	events  map[event]int
	runs    []run
	notices []notice
	spent   map[string]time.Duration // by job: the window of its first start without a tick left
}

func newRecord(service string, p program, trace *seeded.Trace) *record {
	return &record{service: service, program: p, trace: trace, events: make(map[event]int),
		spent: make(map[string]time.Duration)}
}

// An event is something that a program can observe.
type event struct {
	window time.Duration // its start
	job    string
	class  class
	text   string
}

// A class says what an event is about.
type class int

const (
	ofRun  class = iota // a run, on the replica that has it
	ofSkip              // a run that does not start
	ofCall              // a call that each replica makes
	ofList              // whether a job is in the scheduler of each replica
)

type run struct {
	job        string
	start, end time.Duration
	canceled   bool
}

// A notice is a warning in the log, or a report to WithMissed.
type notice struct {
	job     string
	warning string        // empty in a report
	tick    time.Duration // of a report
	err     error         // of a report
}

func (r *record) addEvent(job string, class class, text string) {
	p := r.program
	e := event{p.now().Truncate(p.Window), p.job(job).Name, class, text}
	r.trace.Printf(r.service, "%v %s %s", p.now(), e.job, text)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events[e]++
}

func (r *record) addSpent(j job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.spent[j.Name]; !ok {
		r.spent[j.Name] = r.program.now().Truncate(r.program.Window)
	}
}

func (r *record) addRun(ended run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runs = append(r.runs, ended)
}

func (r *record) runsOf(j job) []run {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.runs), func(r run) bool { return r.job != j.Name })
}

func (r *record) addNotice(n notice) {
	r.trace.Printf(r.service, "%v %v", r.program.now(), n)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notices = append(r.notices, n)
}

func (r *record) addReport(e schedule.TickEvent) {
	r.addNotice(notice{job: e.Tick.Job, tick: e.Tick.At.Sub(r.program.Origin), err: e.Err})
}

// isOfUnstartedRuns accepts both forms of the warning. The log sums up those that follow the first
// within a minute.
func (n notice) isOfUnstartedRuns() bool {
	return n.warning == "schedule: manual run not started" ||
		n.warning == "schedule: manual runs not started"
}

func (n notice) String() string {
	if n.warning != "" {
		return fmt.Sprintf("%s gets the warning %q", n.job, n.warning)
	}
	return fmt.Sprintf("%s gets a report of its tick at %v: %v", n.job, n.tick, n.err)
}

// logger returns a logger that writes to the trace, and records warnings.
func (r *record) logger(actor string) *slog.Logger {
	return slog.New(warningHandler{r.trace.Logger(r.service + " " + actor).Handler(), r})
}

type warningHandler struct {
	slog.Handler
	record *record
}

func (h warningHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warningHandler{h.Handler.WithAttrs(attrs), h.record}
}

func (h warningHandler) Handle(ctx context.Context, line slog.Record) error {
	if line.Level >= slog.LevelWarn {
		for _, job := range jobsIn(line) {
			h.record.addNotice(notice{job: job, warning: line.Message})
		}
	}
	return h.Handler.Handle(ctx, line)
}

// jobsIn returns the jobs that a line names, or one empty name.
func jobsIn(line slog.Record) []string {
	for attr := range line.Attrs {
		if attr.Key == "job" || attr.Key == "names" {
			return strings.Fields(strings.Trim(attr.Value.String(), "[]"))
		}
	}
	return []string{""}
}
