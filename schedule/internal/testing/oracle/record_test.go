package oracle

import (
	"context"
	"fmt"
	"log/slog"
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
	skips   []skip
	reports []report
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

// A period includes both of its ends.
type period struct{ start, end time.Duration }

// forever is the end of a period that has not ended.
const forever = 1000 * time.Hour

func (p period) has(at time.Duration) bool { return p.start <= at && at <= p.end }
func (p period) meets(other period) bool   { return p.start <= other.end && other.start <= p.end }

// A run is one call of a task.
type run struct {
	period
	version *version
	started schedule.TickEvent // zero under plain gocron, and for a job that runs on every replica
	ending  ending
	err     error // that the task has returned
	failed  bool  // the task has returned an error, or panicked
}

// A skip is a run that a listener has prevented after its claim.
type skip struct {
	process *process
	at      time.Duration
}

// A report is a call of WithMissed.
type report struct {
	schedule.TickEvent
	at time.Duration
}

// A notice is a warning or an error in the log.
type notice struct {
	job     string
	at      time.Duration
	level   slog.Level
	warning string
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

func (r *record) addSkip(p *process) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.skips = append(r.skips, skip{p, r.program.now()})
}

func (r *record) runsOf(j job) []run {
	r.mu.Lock()
	defer r.mu.Unlock()
	return filter(r.runs, func(r run) bool { return r.version.Name == j.Name })
}

func (r *record) addNotice(n notice) {
	r.trace.Printf(r.service, "%v %v", r.program.now(), n)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notices = append(r.notices, n)
}

func (r *record) addReport(e schedule.TickEvent) {
	r.trace.Printf(r.service, "%v report: %v", r.program.now(), e.Err)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reports = append(r.reports, report{e, r.program.now()})
}

// isOfUnstartedRuns accepts both forms of the warning. The log sums up those that follow the first
// within a minute.
func (n notice) isOfUnstartedRuns() bool {
	return n.warning == "schedule: manual run not started" ||
		n.warning == "schedule: manual runs not started"
}

func (n notice) String() string {
	return fmt.Sprintf("%s gets the warning %q at %v", n.job, n.warning, n.at)
}

// logger returns a logger that writes to the trace, and records warnings until killed is closed.
func (r *record) logger(actor string, killed <-chan struct{}) *slog.Logger {
	return slog.New(warningHandler{r.trace.Logger(r.service + " " + actor).Handler(), r, killed})
}

type warningHandler struct {
	slog.Handler
	record *record
	killed <-chan struct{}
}

func (h warningHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

func (h warningHandler) Handle(ctx context.Context, line slog.Record) error {
	if isClosed(h.killed) {
		return nil
	}
	if line.Level >= slog.LevelWarn {
		for _, job := range jobsIn(line) {
			h.record.addNotice(notice{job, h.record.program.now(), line.Level, line.Message})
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
