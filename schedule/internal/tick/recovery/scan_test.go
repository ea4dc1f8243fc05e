package recovery

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
)

// A replica starts at 00:59:55, and the quarantine of the nodes costs it the tick of 01:00.
func TestOnlyANewJobOnNewNodesMissesNoTickInTheirQuarantine(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		jobIsOld bool
		wait     dataset.WaitError
		want     []string
	}{
		"a first installation":       {},
		"the nodes have had the job": {jobIsOld: true, want: []string{"missed 01:00"}},
		"their clocks were stepped": {wait: dataset.WaitError{Stepped: true},
			want: []string{"missed 01:00"}},
	} {
		playAs(t, name, func(s *scene) {
			if row.jobIsOld {
				s.at("00:30").replica(options{})
			}
			r := s.at("00:59:55").replica(options{})
			s.at("01:00:05")
			r.Claimed(at("01:00"), &row.wait)
			s.at("01:01")
			r.scan().want(row.want...)
		})
	}
}

// addedAt3 are the options of a one-time job of 01:00 that is added at 03:00, after its window.
var addedAt3 = options{when: onceAt("01:00"), catchUp: CatchUp{Last: 1, Within: time.Hour},
	set: func(j *Job) { j.OwedSince = at("02:00") }}

func TestOneTimeTickBeforeItsWindowIsReportedIfTheNodesKnewIt(t *testing.T) {
	play(t, func(s *scene) {
		s.at("00:30").replica(options{when: addedAt3.when})
		s.at("03:00").replica(addedAt3).scan().want("missed 01:00")
	})
}

// The run has stored no result, and only one node has kept its record.
func TestOneTimeTickBeforeItsWindowIsNotOwedAfterALoss(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(options{when: addedAt3.when, noHistory: true})
		s.nodes.Node(0).Stop()
		s.at("01:00")
		r.run("01:00")
		s.restart(r, empty, 0, 1)
		s.at("03:00").replica(addedAt3).scan().want()
	})
}

func TestFinishedJobRetiresUnlessItIsPaused(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("01:00").replica(options{when: onceAt("01:00")})
		r.run("01:00")
		r.pause("01:00:01", "")
		s.at("01:01")
		r.scan()
		s.at("03:00")
		r.scan().want()
		r.pause("01:00:01", "03:00")
		time.Sleep(24 * time.Hour)
		r.scan().want("retired")
	})
}

// Every moment is near a tick of this job, so a catch-up run cannot wait for a gap.
func TestVeryFrequentJobIsCaughtUp(t *testing.T) {
	play(t, func(s *scene) {
		o := options{when: gocron.DurationJob(400 * time.Millisecond), catchUp: catchUpOne}
		r := s.at("01:00:00.1").replica(o)
		s.at("01:00:00.8")
		r.run("01:00:00.8")
		r.scan().want("run 01:00:00.4")
	})
}

// The job's interval starts at half past. The tick of 01:15 is from its former schedule, so it was
// due before the pause, and not at 01:45.
func TestPauseMeetsATickOfAnotherScheduleAtItsOwnTime(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("01:20").replica(options{set: func(j *Job) {
			j.Unaligned = true
			j.Phase = 30 * time.Minute
		}})
		r.listWaitingForRun("01:15")
		s.at("01:50")
		r.pause("01:40", "01:50")
		r.scan().want("missed 01:15")
	})
}
