package recovery

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
)

// skimmer starts a replica that has three watchers before it. They never scan.
func (s *scene) skimmer(o options) *replica {
	o.set = func(j *Job) {
		ctx, stop := context.WithCancel(s.Context())
		defer stop() // a roster keeps its last view
		var ranks []*roster.Job
		for range 4 {
			peer := roster.New(ctx, *j.Claimer.Access)
			rank := peer.NewJob("job", j.Spec.Description(), false)
			go peer.Run(func() []*roster.Job { return []*roster.Job{rank} })
			ranks = append(ranks, rank)
		}
		time.Sleep(2 * time.Second)
		j.Claimer.Rank = slices.DeleteFunc(ranks, (*roster.Job).Watches)[0]
	}
	return s.replica(o)
}

// Each scene begins at 01:00, and ends at 01:03.
func TestSkimLeadsToAScanOnlyIfATickNeedsOne(t *testing.T) {
	t.Parallel()
	everyMinute := options{when: gocron.DurationJob(time.Minute)}
	for name, row := range map[string]struct {
		job    options
		script func(*scene, *replica)
		want   []string // nil if no scan is needed
	}{
		"the second attempt is interrupted": {options{attempts: 3}, func(s *scene, _ *replica) {
			other := s.replica(options{attempts: 3})
			other.crashIn("01:00")
			other.passUntil("01:00:30").want("attempt 2 of 01:00")
			other.interrupt(other.grants[0])
		}, []string{"attempt 3 of 01:00"}},
		"a run without a lock is overdue": {options{overlap: true, maxRunTime: time.Minute},
			func(_ *scene, r *replica) { r.claim("01:00") }, []string{"lost 01:00"}},
		"the replies to its own commit were lost": {options{noHistory: true},
			func(s *scene, r *replica) {
				loseReplies := func(n int) {
					for _, node := range s.nodes.Nodes() {
						node.LoseReplies(n)
					}
				}
				r.claimLate("01:00", func() { loseReplies(100) })
				loseReplies(0)
			}, []string{"missed 01:00"}},
		"a run with a timeout stores no result": {options{noHistory: true, maxRunTime: time.Minute},
			func(_ *scene, r *replica) { r.run("01:00") }, nil},
		"the only run is in progress": {options{when: onceAt("01:00")},
			func(_ *scene, r *replica) { r.claim("01:00") }, nil},
		"a run makes the next ticks skip": {everyMinute, func(s *scene, r *replica) {
			r.claim("01:00")
			for _, next := range []string{"01:01", "01:02"} {
				_, _ = r.Claimer.Claim(s.at(next).Context(), r.tick(next))
			}
		}, nil},
	} {
		playAs(t, name, func(s *scene) {
			r := s.at("00:59:30").skimmer(row.job)
			row.script(s.at("01:00"), r)
			r.passUntil("01:03").want(row.want...)
			if scanned := r.HasStoredOwnSchedule(); scanned && row.want == nil {
				s.Error("got a scan, want only skims")
			}
		})
	}
}

// After a failure, the job stays for a day, so that an operator sees the alert.
func TestSkimRetiresAFinishedJobOnlyAfterASuccess(t *testing.T) {
	t.Parallel()
	for outcome, want := range map[string][]string{
		jobscript.OutcomeOK:   {"retired"},
		jobscript.OutcomeFail: nil,
	} {
		playAs(t, outcome, func(s *scene) {
			r := s.at("00:59:30").skimmer(options{when: onceAt("01:00")})
			s.at("01:00")
			g := r.claim("01:00")
			g.RecordResult(outcome, time.Now(), time.Second, nil)
			r.interrupt(g)
			r.passUntil("02:02")
			r.events = slices.Compact(r.events) // a real host removes the job at the first call
			r.want(want...)
		})
	}
}

// One node has missed the result of 01:00.
func TestResultIsCopiedDuringAChangeOfNodesWithoutAWatcher(t *testing.T) {
	play(t, func(s *scene) {
		s.nodes = redlocktest.Start(s.T, 4)
		s.joining = []string{s.nodes.Node(3).Name()}
		r := s.at("00:59:30").skimmer(options{})
		runner := s.at("01:00").replica(options{})
		g := runner.claim("01:00")
		s.nodes.Node(2).Cut(runner.client)
		runner.finish(g)
		r.passUntil("01:01").want()
		history, _, err := r.access.Store.ReadTicks(s.Context(), "job", 1)
		s.must(err)
		if tick, _ := history.TickAt(at("01:00")); tick.Nodes != 3 {
			s.Errorf("got the result on %d nodes, want 3", tick.Nodes)
		}
	})
}
