package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// at returns a time on the first day of a bubble, such as "01:00" or "01:00:29.5".
func at(clock string) time.Time {
	if len(clock) == len("01:00") {
		clock += ":00"
	}
	t, err := time.Parse(time.DateTime, "2000-01-01 "+clock)
	if err != nil {
		panic(err)
	}
	return t
}

// clockOf is the inverse of at.
func clockOf(t time.Time) string {
	return strings.TrimSuffix(t.UTC().Format("15:04:05.999"), ":00")
}

// A scene has three nodes and one job, in virtual time. It begins at midnight. Its replicas have no
// timers: they claim and scan only when the test says so.
type scene struct {
	*testing.T
	nodes    *redlocktest.Quorum
	joining  []string // Config.Joining of new replicas
	replicas int
}

func play(t *testing.T, script func(*scene)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { script(&scene{T: t, nodes: redlocktest.Start(t, 3)}) })
}

func playAs(t *testing.T, name string, script func(*scene)) {
	t.Run(name, func(t *testing.T) { play(t, script) })
}

// at sleeps until a time.
func (s *scene) at(clock string) *scene {
	time.Sleep(time.Until(at(clock)))
	return s
}

func (s *scene) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// restart stops the given nodes, and starts them with start. It lets r see that, and waits until
// the nodes vote again.
func (s *scene) restart(r *replica, start func(*redlocktest.Node), nodes ...int) {
	for _, i := range nodes {
		s.nodes.Node(i).Stop()
		start(s.nodes.Node(i))
	}
	r.Claimer.ClaimLate(s.Context(), r.tick("00:00"), claim.CanWait)
	time.Sleep(r.access.MaxTTL + 5*time.Second)
}

// The ways in which a node starts again.
var withData, empty = (*redlocktest.Node).Start, (*redlocktest.Node).StartEmpty

// options are those of the job on one replica. The zero value is an hourly job.
type options struct {
	when       gocron.JobDefinition
	bounds     spec.Bounds
	catchUp    CatchUp
	attempts   int
	overlap    bool // OverlapAllow
	wait       bool // OverlapWait
	noHistory  bool
	maxRunTime time.Duration
	row        *Row
	set        func(*Job) // sets further fields before Adopt
}

var (
	halfHourly = gocron.DurationJob(30 * time.Minute)
	plus29s    = spec.Bounds{Offset: 29 * time.Second}
	catchUpOne = CatchUp{Last: 1, Within: 24 * time.Hour}
)

func onceAt(clock string) gocron.JobDefinition {
	return gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at(clock)))
}

// A fakeHost records the calls of a Job. Its runs continue until the test ends them.
type fakeHost struct {
	grants  []*claim.Grant
	reports []*Report
	events  []string // what a user sees, such as "missed 01:00"

	removed, shutDown bool
	beforeClaim       func() // may be nil
}

func (h *fakeHost) note(event string)             { h.events = append(h.events, event) }
func (h *fakeHost) Removed() bool                 { return h.removed }
func (*fakeHost) Running() bool                   { return false }
func (*fakeHost) EndClaim()                       {}
func (h *fakeHost) Retire()                       { h.note("retired") }
func (h *fakeHost) Skipped(at time.Time, _ error) { h.note("skipped " + clockOf(at)) }

func (h *fakeHost) BeginClaim() bool {
	if h.beforeClaim != nil {
		h.beforeClaim()
	}
	return !h.shutDown
}

func (h *fakeHost) StartRun(g *claim.Grant) {
	h.grants = append(h.grants, g)
	if g.Attempt > 1 {
		h.note(fmt.Sprintf("attempt %d of %s", g.Attempt, clockOf(g.At)))
	} else {
		h.note("run " + clockOf(g.At))
	}
}

func (h *fakeHost) Report(r *Report) {
	h.reports = append(h.reports, r)
	event := "missed " + clockOf(r.First)
	if errors.Is(r, ErrTickLost) {
		event = "lost " + clockOf(r.First)
	}
	if r.Count > 1 {
		event += " to " + clockOf(r.Last)
	}
	h.note(event)
}

// A warningLog notes the first tick of each warning about removed ticks.
type warningLog struct {
	slog.Handler
	host *fakeHost
}

func (warningLog) Enabled(context.Context, slog.Level) bool { return true }

func (l warningLog) Handle(_ context.Context, line slog.Record) error {
	for attr := range line.Attrs {
		if attr.Key == "first" {
			l.host.note("warning " + clockOf(attr.Value.Time()))
		}
	}
	return nil
}

// A replica is one process with the job.
type replica struct {
	*Job
	*fakeHost
	s      *scene
	client *redlock.Client
}

// replica starts a replica now. It announces the job.
func (s *scene) replica(o options) *replica {
	s.Helper()
	s.replicas++
	r := s.newReplica(fmt.Sprint("replica-", s.replicas), o)
	r.Announce()
	time.Sleep(writeTime)
	return r
}

// writeTime is enough for a write that does not block to reach the nodes.
const writeTime = 50 * time.Millisecond

func (s *scene) newReplica(identity string, o options) *replica {
	s.Helper()
	client, err := s.nodes.Client(redlock.Config{Identity: identity, Joining: s.joining})
	s.must(err)
	access := backend.Open(client)
	scanner := NewScanner(Config{Access: access, Clock: backend.NewNodeClock(access),
		Slots: slots.New(0)})
	scanner.SetStart(access.Clock.Now())
	return s.addJob(client, scanner, o)
}

// rowValidity is for how long an answer of the source counts.
const rowValidity = 10 * time.Second

func (s *scene) addJob(client *redlock.Client, scanner *Scanner, o options) *replica {
	s.Helper()
	sp, err := spec.New(cmp.Or(o.when, gocron.DurationJob(time.Hour)), time.UTC, at("00:00"), o.bounds)
	s.must(err)
	history, access, host := ledger.MaxTicks, &scanner.config.Access, new(fakeHost)
	if o.noHistory {
		history = 0
	}
	scanner.config.Logger = slog.New(warningLog{slog.DiscardHandler, host})
	recorder := claim.NewRecorder(access.Store, "job", sp.Description(), history, time.Hour,
		spec.MaxDefaultGrace)
	j := &Job{Host: host, Spec: &sp, Added: access.Clock.Now(), CatchUp: o.catchUp, Row: o.row,
		MaxRunTime: o.maxRunTime, Ticks: claim.Template{Recorder: recorder},
		Claimer: &claim.Claimer{Job: "job", Offset: o.bounds.Offset, MaxAttempts: o.attempts,
			AllowOverlap: o.overlap, WaitForRun: o.wait, Replica: &claim.Replica{Access: access,
				Now: time.Now, Window: claim.NewWindow(access.NodeTimeout)}}}
	if o.set != nil {
		o.set(j)
	}
	scanner.Add(scanner.Adopt(j))
	return &replica{Job: j, fakeHost: host, s: s, client: client}
}

// newHourlyJob returns an hourly job on a new replica that starts now.
func newHourlyJob(t *testing.T, nodes *redlocktest.Quorum, identity string) (*Job, *fakeHost) {
	t.Helper()
	r := (&scene{T: t, nodes: nodes}).newReplica(identity, options{})
	return r.Job, r.fakeHost
}

// edit replaces the job of a row, and announces the new one.
func (r *replica) edit(o options) *replica {
	r.s.Helper()
	r.removed = true
	o.row.Edited = true
	next := r.s.addJob(r.client, r.Scanner, o)
	next.Announce()
	time.Sleep(writeTime)
	return next
}

// scanNow makes a pass in which the job is due for a scan.
func (j *Job) scanNow(t *testing.T) {
	j.scanSoon.Store(true)
	j.Scanner.Pass(t.Context(), []*Job{j})
}

// scan scans the job. The source has just confirmed a row, unless the test has set Row.Ask.
func (r *replica) scan() *replica {
	if r.Row != nil && r.Row.Ask == nil {
		r.Row.validUntil = time.Now().Add(rowValidity)
	}
	r.scanNow(r.s.T)
	time.Sleep(writeTime)
	return r
}

// passUntil makes passes as Scanner.Run does, so the replica chooses when it skims or scans.
func (r *replica) passUntil(clock string) *replica {
	for time.Now().Before(at(clock)) {
		time.Sleep(r.Scanner.Pass(r.s.Context(), []*Job{r.Job}))
	}
	return r
}

// want checks the events since its last call.
func (r *replica) want(events ...string) {
	r.s.Helper()
	if !slices.Equal(r.events, events) {
		r.s.Errorf("at %s: got %q, want %q", clockOf(time.Now()), r.events, events)
	}
	r.events = nil
}

func (r *replica) tick(clock string) claim.Tick { return r.Ticks.Tick(at(clock), time.Time{}) }

// claim starts a tick on time.
func (r *replica) claim(clock string) *claim.Grant {
	r.s.Helper()
	g, err := r.Claimer.Claim(r.s.Context(), r.tick(clock))
	r.s.must(err)
	return g
}

// claimLate starts a tick as a catch-up run does, and returns nil if the commit fails. It calls
// beforeCommit once it has the claim lock.
func (r *replica) claimLate(clock string, beforeCommit func()) *claim.Grant {
	r.s.Helper()
	late := r.Claimer.ClaimLate(r.s.Context(), r.tick(clock), claim.Urgent)
	if late == nil {
		r.s.Fatal("got no claim lock")
	}
	defer late.Release()
	beforeCommit()
	return late.Start(r.s.Context(), r.tick(clock))
}

// runNow starts a manual run.
func (r *replica) runNow() *claim.Grant {
	r.s.Helper()
	req := claim.NewManualRequest("job", time.Now())
	g, err := r.Claimer.ClaimManual(r.s.Context(), req, r.Ticks.RequestTick(req, claim.MinRecordTTL))
	r.s.must(err)
	return g
}

// finish ends a run successfully.
func (r *replica) finish(g *claim.Grant) {
	began := time.UnixMicro(int64(g.Fencing))
	g.RecordResult(jobscript.OutcomeOK, began, time.Since(began), nil)
	g.AwaitResult()
	r.interrupt(g)
}

// interrupt ends a run without a result.
func (r *replica) interrupt(g *claim.Grant) {
	if g.Lock != nil {
		_ = g.Lock.Unlock(r.s.Context()) // fails if the lock is lost
	}
	time.Sleep(writeTime)
}

func (r *replica) run(clock string)     { r.finish(r.claim(clock)) }
func (r *replica) crashIn(clock string) { r.interrupt(r.claim(clock)) }

// listWaiting stores that a tick waits for its catch-up run, as a scan does.
func (r *replica) listWaiting(clock string) {
	r.access.Store.WriteWaiting("job", []time.Time{at(clock)})
	time.Sleep(writeTime)
}

// listWaitingForRun stores that a tick waits for a run, or in gocron's queue.
func (r *replica) listWaitingForRun(clock string) {
	r.access.Store.WriteWaiting("job", nil, at(clock))
	time.Sleep(writeTime)
}

// pause stores a pause. until is "" if it is still in force.
func (r *replica) pause(since, until string) {
	c := jobscript.Control{Since: at(since).UnixMilli()}
	if until != "" {
		c.Until = at(until).UnixMilli()
		c.Expires = at(until).Add(24 * time.Hour).UnixMilli()
	}
	r.writeControl(jobscript.ControlPause, c)
}

func (r *replica) writeControl(kind jobscript.ControlKind, c jobscript.Control) {
	r.s.Helper()
	c.ControlKey = jobscript.ControlKey{Kind: kind, Job: "job"}
	c.Version = time.Now().UnixMicro()
	_, err := r.access.Store.WriteControls(r.s.Context(), c)
	r.s.must(err)
}
