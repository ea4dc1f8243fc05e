package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// repeatUnfinished are the options that RepeatUnfinished gives a job.
var repeatUnfinished = options{attempts: 5,
	catchUp: CatchUp{Last: 1, Within: time.Hour, AfterRestart: true, AfterLoss: true}}

// The result has reached only the node that is then cut off.
func TestNoAttemptFollowsARestartWhileASilentNodeMayHaveTheResult(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(repeatUnfinished)
		runner := s.at("01:00").replica(repeatUnfinished)
		g := runner.claim("01:00")
		s.at("01:01")
		r.scan().want()
		s.nodes.Node(0).Cut(runner.client)
		s.nodes.Node(1).Cut(runner.client)
		runner.finish(g)
		s.nodes.Node(2).Cut()
		s.restart(r, withData, 0)
		s.restart(r, empty, 1)
		r.passUntil("01:04").want()
	})
}

// The replica remembers that the tick has finished, but that was its first run.
func TestInterruptedRerunIsReportedAfterARestart(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("01:00").replica(repeatUnfinished)
		first := r.claim("01:00")
		r.AttemptStarted(first.At, 1)
		r.finish(first)
		r.AttemptFinished(first.At)

		s.at("01:10")
		req := jobscript.Control{Version: time.Now().UnixMicro(), Expires: at("01:11").UnixMilli(),
			Kind: jobscript.ControlRerun,
			At:   first.At.UnixMilli(), Job: "job",
			Replaces: first.Fencing, Attempt: 2}
		rerun, err := r.Claimer.ClaimRequest(s.Context(), req,
			r.Ticks.RequestTick(req, claim.MinRecordTTL), r.Removed)
		s.must(err)
		r.interrupt(rerun)
		s.restart(r, withData, 0, 1, 2)
		r.passUntil("01:12").want("lost 01:00")
	})
}

// The list reaches the nodes after their restart, so it is all that they know of the tick.
func TestTickThatIsListedAsWaitingIsReportedAfterALoss(t *testing.T) {
	play(t, func(s *scene) {
		waiter := s.at("00:30").replica(options{wait: true})
		s.at("01:05").restart(waiter, empty, 0, 1, 2)
		waiter.Announce()
		waiter.listWaitingForRun("01:00")
		s.at("01:10").replica(options{wait: true}).scan().want("lost 01:00")
	})
}

// While its run holds the run lock, the time until a further attempt must not pass.
func TestResultHasTimeToArriveAfterAScanOfTooFewNodes(t *testing.T) {
	play(t, func(s *scene) {
		runner := s.at("01:00").replica(options{attempts: 3})
		g := runner.claim("01:00")
		r := s.replica(options{attempts: 3})
		s.restart(r, withData, 0)
		s.nodes.Node(1).Cut(r.client)
		s.at("01:01")
		r.scan().want()
		s.nodes.Node(1).Heal()
		s.at("01:02")
		runner.interrupt(g)
		r.scan().want()
		r.passUntil("01:02:10").want("attempt 2 of 01:00")
	})
}

// Just after the restart, the run lock may be held although the history shows no run.
func TestInterruptedRunIsReportedOnlyAfterTheQuarantine(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("01:00").replica(options{wait: true})
		r.crashIn("01:00")
		s.at("01:01")
		for _, node := range s.nodes.Nodes() {
			node.Stop()
			node.Start()
		}
		r.Claimer.ClaimLate(s.Context(), r.tick("01:00"), claim.CanWait)
		r.scan().want()
		r.passUntil("01:03").want("lost 01:00")
	})
}

func TestFinishedTickIsNotRepeatedAfterALoss(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(repeatUnfinished)
		s.at("01:00")
		g := r.claim("01:00")
		r.AttemptStarted(g.At, 1)
		r.finish(g)
		r.AttemptFinished(g.At)
		s.restart(r, empty, 0, 1, 2)
		r.passUntil("01:03").want()
	})
}

// The nodes have lost the record of 01:00, so only the later tick shows whose run has the lock.
func TestRunOfALaterTickDoesNotDelayTheReportAfterALoss(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:45").replica(options{})
		s.at("01:00:30")
		r.Claimed(at("01:00"), claim.ErrTickUndecided)
		s.restart(r, empty, 0, 1, 2)
		s.at("02:00")
		r.claim("02:00")
		r.scan().want("lost 01:00")
	})
}

// The nodes restart one by one, so the run keeps its lock, but no record of the run is left.
func TestLastAttemptIsReportedAfterALossOnlyOnceItHasStopped(t *testing.T) {
	play(t, func(s *scene) {
		o := repeatUnfinished
		o.attempts = 2
		r := s.at("00:30").replica(o)
		s.at("01:00")
		r.crashIn("01:00")
		r.passUntil("01:01").want("attempt 2 of 01:00")
		last := r.grants[0]
		r.AttemptStarted(last.At, last.Attempt)
		for node := range 3 {
			s.restart(r, empty, node)
		}
		r.passUntil("01:05").want()
		r.interrupt(last)
		r.passUntil("01:07").want("lost 01:00")
		for _, report := range r.reports {
			if got := report.Reason(); !strings.Contains(got, claim.DataLossDetail) {
				s.Errorf("got the reason %q, want %q", got, claim.DataLossDetail)
			}
		}
	})
}

// The claims of more ticks have failed than the replica remembers one by one. A scan finds all but
// the newest tick missed, and the nodes lose their data before the report.
func TestNewestTickOfALongOutageIsReportedAfterALoss(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("01:00:30").replica(options{when: gocron.DurationJob(time.Minute)})
		for i := range ledger.MaxTicks + 1 {
			due := at("01:01").Add(time.Duration(i) * time.Minute)
			time.Sleep(time.Until(due))
			r.Claimed(due, claim.ErrTickUndecided)
		}
		r.shutDown = true // keeps this scan from reporting
		r.scan().want()
		r.shutDown = false
		s.restart(r, empty, 0, 1, 2)
		s.at("02:41:45")
		r.scan().want("lost 01:01 to 02:41")
	})
}
