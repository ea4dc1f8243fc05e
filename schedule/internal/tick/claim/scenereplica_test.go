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
	client  *redlock.Client
	claimer *claim.Claimer
	scanned *recovery.Job

	try     claim.SplitTry // the last one
	run     *claim.Grant   // the last one
	dying   bool           // it dies before it gets to the run lock
	reports []string       // of the scan in progress
}

func (s *scene) newReplica(name string) *replica {
	r := &replica{scene: s, name: name, client: must(s.nodes.Client(
		redlock.Config{Identity: name, Logger: slog.New(slog.DiscardHandler)}))}
	access := backend.Open(r.client)
	r.claimer = &claim.Claimer{Job: job, Replica: &claim.Replica{Access: &access, Now: time.Now,
		Window: claim.NewWindow(access.NodeTimeout)}}
	r.claimer.BeforeRunLock(func() error {
		if r.dying {
			r.reach("-")
			return redlock.ErrClosed
		}
		return nil
	})
	sp := must(spec.New(gocron.DurationJob(time.Minute), time.UTC, time.Now(), spec.Bounds{}))
	scanner := recovery.NewScanner(recovery.Config{Access: access, Logger: access.Logger,
		Clock: backend.NewNodeClock(access)})
	scanner.SetStart(access.Clock.Now())
	r.scanned = scanner.Adopt(&recovery.Job{Host: r, Claimer: r.claimer, Spec: &sp,
		Added: access.Clock.Now(), Ticks: claim.Template{Recorder: claim.NewRecorder(access.Store, job,
			sp.Description(), claim.DefaultHistory, time.Minute, spec.MaxDefaultGrace)}})
	r.scanned.Announce()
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
		r.run.RecordResult(jobscript.OutcomeOK, r.run.At, time.Since(r.run.At), nil)
		r.run.AwaitResult()
		_ = r.run.Lock.Unlock(r.scene.Context())
		r.scene.printRecords()
	case "releases":
		r.try.Abandon()
	case "reaches":
		r.reach(args[0])
	case "dies":
		r.reach("-")
	case "scans":
		r.scan()
	default:
		r.scene.Fatalf("unknown input %q", verb)
	}
}

// reach cuts the replica off from all nodes but the named ones.
func (r *replica) reach(names string) {
	for i, node := range r.scene.nodes.Nodes() {
		if strings.ContainsRune(names, rune('A'+i)) {
			node.Heal(r.client)
		} else {
			node.Cut(r.client)
		}
	}
}

// claim claims the tick that was due last, or the next one if that is due within a second.
func (r *replica) claim(args []string) {
	s := r.scene
	due := time.Now().Add(time.Second).Truncate(time.Minute)
	tick := r.scanned.Ticks.Tick(due, due.Add(time.Minute))
	if slices.Contains(args, "again") {
		r.try = r.claimer.LaterTry(s.Context(), tick)
	} else {
		r.try = r.claimer.FirstTry(s.Context(), tick)
	}
	s.print("%s", describeReads(r.try))
	s.print("decide: %s", steps[r.try.Decision.Step])
	if r.try.Decision.Step == ledger.StepCommit {
		return
	}
	if g, _ := r.try.Finish(s.Context()); g != nil {
		s.print("MISTAKE: %s starts the run", r.name)
	}
}

func (r *replica) commit(args []string) {
	s := r.scene
	if r.try.Decision.Step != ledger.StepCommit {
		s.print("MISTAKE: %s has not found the tick free", r.name)
	}
	if i := slices.Index(args, "on"); i >= 0 {
		r.reach(strings.TrimSuffix(args[i+1], ","))
	}
	r.dying = slices.Contains(args, "dies")
	g, err := r.try.Finish(s.Context())
	switch {
	case r.dying:
		r.reach("-")
	case err == nil:
		r.run = g
		s.print("%s STARTS THE RUN", r.name)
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

func (r *replica) StartRun(*claim.Grant)  { r.scene.print("MISTAKE: a scan starts a run") }
func (*replica) Removed() bool            { return false }
func (*replica) Running() bool            { return false }
func (*replica) BeginClaim() bool         { return true }
func (*replica) EndClaim()                {}
func (*replica) Skipped(time.Time, error) {}
func (*replica) Retire()                  {}
