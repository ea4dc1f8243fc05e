package cli

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// addHanging adds a job whose run of 00:02 ends only with its context.
func (s *service) addHanging(name string) {
	_, err := s.scheduler.Add(name, gocron.CronJob("* * * * *", false),
		func(ctx context.Context, _ schedule.Tick) error {
			<-ctx.Done()
			return ctx.Err()
		})
	s.must(err)
}

func TestJobsShowsARunOfAnEarlierTick(t *testing.T) {
	withService(t, func(s *service) {
		s.addHanging("sync")
		synctest.Sleep(3 * time.Minute)
		got := s.call("jobs", "-status=running")
		got.want(s.T, exitOK, "[running on web-1, due 2000-01-01 00:02:00 UTC] skipped")
		got.lacks(s.T, "report")
		s.call("history", "sync").want(s.T, exitOK, "quorumlock cancel sync", "restart that replica")
		s.call("rerun", "report", "00:01").want(s.T, exitOK)
		s.call("jobs", "-status=running").want(s.T, exitOK, "report")
		s.call("cancel", "sync").want(s.T, exitOK)
	})
}

func TestRerunAllNamesInterruptedRunsAndCountsOtherStatuses(t *testing.T) {
	withService(t, func(s *service) {
		s.addHanging("sync")
		synctest.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		_ = s.scheduler.Shutdown(ctx) // says that it has canceled the run
		var err error
		s.scheduler, err = schedule.New(s.client())
		s.must(err)
		s.call("rerun-all", "-since=1h").want(s.T, exitOK, "No missed tick", "3 failed", "-status failed")
		s.call("rerun-all", "-since=1h", "-status=failed").
			want(s.T, exitOK, "some or all of its work",
				"interrupted:\n  sync at 2000-01-01 00:02:00 UTC\n\nTicks: 3.")
	})
}

func TestRerunAllCountsTheTicksThatARestartHasLost(t *testing.T) {
	withService(t, func(s *service) {
		for _, n := range s.nodes.Nodes() {
			n.Stop()
		}
		synctest.Sleep(2 * time.Minute)
		for _, n := range s.nodes.Nodes() {
			n.StartEmpty()
		}
		synctest.Sleep(4 * time.Minute)
		s.call("rerun-all", "-since=1h").want(s.T, exitOK, "2 lost", "-status lost", "restarted")
	})
}

func TestSuggestedCommandsAreSafeToPaste(t *testing.T) {
	withService(t, func(s *service) {
		long := strings.Repeat("x", 2*maxColumn) + "\u202e"
		for _, name := range []string{"it's $(id)", "`id`", long} {
			_, err := s.scheduler.Add(name, gocron.CronJob("* * * * *", false), report)
			s.must(err)
		}
		synctest.Sleep(time.Minute)
		s.call("why", "it's $(id)", "00:02").want(s.T, exitOK, `rerun 'it'\''s $(id)' 2000-01-01T00:02`)
		s.call("inspect", "it's $(id)").want(s.T, exitOK, `inspect 'ql:run:it'\''s $(id)'`)
		s.call("inspect", "`id`").want(s.T, exitOK, "inspect 'ql:run:`id`'")
		s.call("pause", strconv.Quote(long)).want(s.T, exitOK, "resume '"+strconv.Quote(long)+"'")
	})
}

func TestAMistypedNameGetsOneHint(t *testing.T) {
	withService(t, func(s *service) {
		if got := s.call("history", "reprot").errors; strings.Count(got, "\n") != 1 {
			s.Errorf("got %q, want one line", got)
		}
	})
}

func TestNoRerunIsAdvisedAfterAChangeOfSchedule(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, 1)
		old := s.running("web-1", failingJob)
		s.at("03:01:10", "the job has failed, and a deploy moves it")
		old.stop()
		moved := failingJob
		moved.crontab = "30 3 * * *"
		web := s.start("web-2", moved)
		s.look("03:04:20", web, moved.name)
		s.command("history", moved.name)
		got := s.transcript.String()
		if strings.Contains(got, "you rerun it") || strings.Contains(got, "Rerun the tick of") {
			t.Errorf("got %s, want no advice to rerun", got)
		}
	})
}

// A replicaWaitError is the error of a node that is missing Redis replicas.
type replicaWaitError time.Duration

func (replicaWaitError) Error() string                { return "Redis replicas are missing" }
func (e replicaWaitError) ReplicaWait() time.Duration { return time.Duration(e) }

func TestNodesSaysWhetherAWaitForRedisReplicasEnds(t *testing.T) {
	t.Parallel()
	for wait, want := range map[time.Duration]string{time.Minute: "ends by itself", 0: "steps"} {
		err := &redlock.NodeError{Err: replicaWaitError(wait)}
		if got := describeVotes([]redlock.NodeStatus{{Err: err}}); !strings.Contains(got, want) {
			t.Errorf("wait of %v: got %q, want %q", wait, got, want)
		}
	}
}

func TestAClosedClientDoesNotBlameRedis(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &service{T: t, nodes: redlocktest.Start(t, 1)}
		c := s.client()
		s.must(c.Close())
		_, lockErr := c.TryLock(t.Context(), "k")
		_, readErr := schedule.ReadJobs(t.Context(), c)
		for _, err := range []error{lockErr, readErr} {
			if err == nil || strings.Contains(err.Error(), "unavailable") {
				t.Errorf("got %v, want only that the client is closed", err)
			}
		}
	})
}
