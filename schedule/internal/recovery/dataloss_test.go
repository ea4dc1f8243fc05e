package recovery

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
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
		req := script.Control{Version: time.Now().UnixMicro(), Expires: at("01:11").UnixMilli(),
			ControlKey: script.ControlKey{Kind: script.ControlRerun, At: first.At.UnixMilli(), Job: "job"},
			Replaces:   first.Fencing, Attempt: 2}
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
