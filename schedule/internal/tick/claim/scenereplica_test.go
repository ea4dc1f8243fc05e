package claim_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/scenes/search"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
)

const job = "report"

// A replica has the job of the scenes, which is due each minute. It is the job's recovery.Host.
type replica struct {
	scene   *scene
	name    string
	host    *search.Host
	client  *redlock.Client
	claimer *claim.Claimer
	scanned *recovery.Job

	try     claim.SplitTry     // the last one
	serves  *jobscript.Control // the request of that try, or nil
	run     *claim.Grant       // the last one
	dying   bool               // it dies before it gets to the run lock
	reports []string           // of the scan in progress
}

func (s *scene) newReplica(name string) *replica {
	r := &replica{scene: s, name: name, host: s.Host(name)}
	config := redlock.Config{Identity: name, Logger: slog.New(slog.DiscardHandler)}
	r.client = must(redlock.New(wiring.On(config, r.host.Nodes, r.host)))
	s.Cleanup(func() {
		_ = r.client.Close() // a release may fail on a stopped node
		sealed.Open(r.client).Exit()
	})
	access := backend.Open(r.client)
	r.claimer = &claim.Claimer{Job: job, Replica: &claim.Replica{Access: &access, Now: time.Now,
		Window: claim.NewWindow(access.NodeTimeout)}}
	r.claimer.AllowOverlap = slices.Contains(s.options, "overlap")
	r.claimer.BeforeRunLock(func() error {
		if r.dying {
			r.host.Reach("-")
			return redlock.ErrClosed
		}
		return nil
	})
	sp := must(spec.New(gocron.DurationJob(time.Minute), time.UTC, time.Now(), spec.Bounds{}))
	scanner := recovery.NewScanner(recovery.Config{Access: access, Logger: access.Logger,
		Clock: backend.NewNodeClock(access)})
	scanner.SetStart(access.Clock.Now())
	r.scanned = &recovery.Job{Host: r, Claimer: r.claimer, Spec: &sp,
		Added: access.Clock.Now(), Ticks: claim.Template{Recorder: claim.NewRecorder(access.Store, job,
			sp.Description(), claim.DefaultHistory, time.Minute, spec.MaxDefaultGrace)}}
	if slices.Contains(s.options, "catch-up") {
		r.scanned.CatchUp, r.scanned.Gate = recovery.CatchUp{Last: 3, Within: time.Hour}, r
	}
	scanner.Adopt(r.scanned).Announce()
	time.Sleep(settleTime)
	return r
}

func (r *replica) input(verb string, args []string) {
	switch verb {
	case "claims":
		r.claim(args)
	case "commits":
		r.commit(args)
	case "finishes":
		r.finish()
	case "releases":
		r.try.Abandon()
	case "dies":
		r.host.Reach("-")
	case "scans":
		r.scan()
	default:
		r.scene.Fatalf("unknown input %q", verb)
	}
}

func (r *replica) finish() {
	if r.run == nil {
		r.scene.print("MISTAKE: %s has no run", r.name)
		return
	}
	r.run.RecordResult(jobscript.OutcomeOK, r.run.At, time.Since(r.run.At), nil)
	r.run.AwaitResult()
	if r.run.Lock != nil {
		_ = r.run.Lock.Unlock(r.scene.Context())
	}
	r.run = nil
	r.scene.printRecords()
}

// claim claims the tick that was due last, or the next one if that is due within a second.
func (r *replica) claim(args []string) {
	s := r.scene
	due := time.Now().Add(time.Second).Truncate(time.Minute)
	if slices.Contains(args, "early") {
		due = due.Add(time.Minute)
	}
	tick := r.scanned.Ticks.Tick(due, due.Add(time.Minute))
	r.serves = nil
	if slices.Contains(args, "rerun") {
		if s.rerun.Load() == nil {
			s.requestRerun()
		}
		r.serves = s.rerun.Load()
		if slices.Contains(args, "first") {
			r.serves = s.firstRerun.Load()
		}
		tick = r.scanned.Ticks.RequestTick(*r.serves, 0)
		r.try = r.claimer.RequestTry(s.Context(), *r.serves, tick)
	} else if slices.Contains(args, "again") {
		r.try = r.claimer.LaterTry(s.Context(), tick)
	} else {
		r.try = r.claimer.FirstTry(s.Context(), tick)
	}
	s.print("%s", describeReads(r.try))
	s.print("decide: %s", steps[r.try.Decision.Step])
	if r.try.Decision.Step == ledger.StepCommit {
		return
	}
	if g, _ := r.try.Finish(); g != nil {
		r.StartRun(g)
	}
}

func (r *replica) commit(args []string) {
	s := r.scene
	if r.try.Hold == nil || r.try.Decision.Step != ledger.StepCommit {
		s.print("MISTAKE: %s has not found the tick free", r.name)
		return
	}
	if i := slices.Index(args, "on"); i >= 0 {
		r.host.Reach(strings.TrimSuffix(args[i+1], ","))
	}
	r.dying = slices.Contains(args, "dies")
	g, err := r.try.Finish()
	r.try = claim.SplitTry{} // a try commits only once
	switch {
	case r.dying:
		r.host.Reach("-")
	case err == nil:
		r.StartRun(g)
	default:
		s.print("%s does not start: %s", r.name, describeFailure(err))
	}
	s.printRecords()
}

func (r *replica) scan() {
	r.reports = nil
	r.scanned.ScanSoon()
	r.scanned.Scanner.Pass(r.scene.Context(), []*recovery.Job{r.scanned})
	if r.reports == nil {
		r.scene.print("no report")
		return
	}
	r.scene.print("%s", strings.Join(r.reports, ", "))
	r.scene.printRecords()
}

func (r *replica) Report(report *recovery.Report) {
	verdict := "MISSED"
	if errors.Is(report, recovery.ErrTickLost) {
		verdict = "LOST"
	}
	r.reports = append(r.reports, "report: "+report.First.UTC().Format("15:04")+" "+verdict)
}

func (r *replica) StartRun(g *claim.Grant) {
	r.run = g
	r.scene.print("%s STARTS THE RUN", r.name)
	r.scene.starts.add(r.scene.out, g, r.serves)
}

func (*replica) Reserve() func()          { return func() {} }
func (*replica) Admits() bool             { return true }
func (*replica) Removed() bool            { return false }
func (*replica) Running() bool            { return false }
func (*replica) BeginClaim() bool         { return true }
func (*replica) EndClaim()                {}
func (*replica) Skipped(time.Time, error) {}
func (*replica) Retire()                  {}
