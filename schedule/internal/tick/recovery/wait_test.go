package recovery

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// The tick of 01:00 waits for a manual run, which ends at 01:05. The next scan is at 01:40.
func TestWaitingTickRunsUnlessALaterTickHasReplacedIt(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		job    options
		at0130 func(*scene, *replica) // on a replica that has a tick at 01:30
		want   string
	}{
		"it is the job's last tick": {options{when: onceAt("01:00")}, nil, "run 01:00"},
		"a tick of another schedule has run": {
			options{}, func(_ *scene, r *replica) { r.run("01:30") }, "skipped 01:00"},
		"a manual run has followed": {
			options{}, func(_ *scene, r *replica) { r.finish(r.runNow()) }, "run 01:00"},
		"the commit of a later tick has failed": {options{}, func(s *scene, r *replica) {
			s.nodes.Node(2).Cut(r.client)
			r.claimLate("01:30", func() { s.nodes.Node(1).Cut(r.client) })
		}, "run 01:00"},
	} {
		playAs(t, name, func(s *scene) {
			row.job.wait = true
			r := s.at("00:59").replica(row.job)
			g := r.runNow()
			s.at("01:05")
			r.finish(g)
			if row.at0130 != nil {
				row.at0130(s, s.at("01:30").newReplica("other", options{when: halfHourly}))
			}
			s.at("01:40")
			r.scan().want(row.want)
		})
	}
}

// The catch-up run of 01:00 begins within the Grace of 02:00. Nothing shows how long it lasted.
func TestLostRunDoesNotTurnAMissedTickIntoAWaitingOne(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(options{wait: true})
		s.at("02:00:10")
		r.interrupt(r.claimLate("01:00", func() {}))
		s.at("02:05")
		r.scan().want("missed 02:00")
	})
}

func TestRunThatEndedBeforeAMissedTickDoesNotMakeItWait(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(options{wait: true})
		g := r.runNow()
		s.at("00:59")
		r.finish(g)
		s.at("01:05")
		r.scan().want("missed 01:00")
	})
}

// The nodes have found the tick due, while the replica's clock still shows 00:59:59.
func TestWaitingTickStartsAtOnceOnAReplicaWhoseClockLags(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:59:50").replica(options{wait: true})
		g := r.runNow()
		r.Scanner.config.Clock.Correct()
		r.Scanner.config.Clock.Shift(-time.Second)
		s.at("01:00")
		_, err := r.Claimer.Claim(s.Context(), r.tick("01:00"))
		if !errors.Is(err, claim.ErrTickWaits) {
			s.Fatalf("got %v, want %v", err, claim.ErrTickWaits)
		}
		r.Claimed(at("01:00"), err)
		r.finish(g)
		r.scan().want("run 01:00")
	})
}

func TestCatchUpIsListedBesideATickThatWaitsForARun(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(options{wait: true, catchUp: catchUpOne})
		s.at("01:59:50")
		r.runNow()
		s.at("02:00:05")
		r.listWaitingForRun("02:00")
		r.scan().want()
		history, _, err := r.access.Store.ReadTicks(s.Context(), "job", 10)
		s.must(err)
		if !slices.ContainsFunc(history.Waiting, at("01:00").Equal) {
			s.Errorf("got the waiting ticks %v, want 01:00", history.Waiting)
		}
	})
}
