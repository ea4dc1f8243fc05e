package elector_test

import (
	"context"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// joinWithoutJobs starts a process that has an Elector but no gocron, and waits a second.
func (e *election) joinWithoutJobs() *schedule.Elector {
	client, err := e.nodes.Client(e.config)
	e.ok(err)
	elector, err := schedule.NewElector(client, "cron", e.opts...)
	e.ok(err)
	e.Cleanup(func() { e.ok(elector.Close()) })
	time.Sleep(time.Second)
	return elector
}

func (e *election) wantLeader(want *schedule.Elector) {
	e.Helper()
	if got, err := want.Leader(e.Context()); err != nil || !got.Self {
		e.Errorf("got the leader %+v and the error %v, want another; log: %q", got, err,
			e.log.Lines(""))
	}
}

func (e *election) wantResignations(want int) {
	e.Helper()
	if got := e.log.Lines("stepped down, because a job is due"); len(got) != want {
		e.Errorf("logged %q, want %d such lines", got, want)
	}
}

func TestALeaderWithoutJobsResignsForAStandbysTick(t *testing.T) {
	t.Parallel()
	inEachElection(t, "a crontab loses no tick", func(e *election) {
		web, worker := e.joinWithoutJobs(), e.join()
		e.sleepUntil(59 * time.Second)
		e.wantLeader(web)
		e.sleepUntil(67 * time.Second)
		e.want(1, "tick started late")
		e.sleepUntil(130 * time.Second)
		e.want(2, "tick started late")
		e.wantLeader(worker.Elector)
		e.wantResignations(1)
	})
	inElection(t, "the lease passes each process once", func(e *election) {
		for range 3 {
			e.joinWithoutJobs()
		}
		worker := e.join()
		e.sleepUntil(130 * time.Second)
		e.want(2, "tick started late")
		e.wantLeader(worker.Elector)
		e.wantResignations(3)
	})
	inElection(t, "the calls of an interval do not wait", func(e *election) {
		e.when = func() gocron.JobDefinition { return gocron.DurationJob(time.Minute) }
		e.joinWithoutJobs()
		time.Sleep(400 * time.Millisecond)
		worker := e.join()
		e.sleepUntil(250 * time.Second)
		e.want(1, "has started no job")
		e.wantLeader(worker.Elector)
	})
	inElection(t, "it has called Term only as a standby", func(e *election) {
		first, web := e.joinWithoutJobs(), e.joinWithoutJobs()
		e.keepLease(web)
		e.ok(first.Close())
		time.Sleep(time.Second)
		e.join()
		e.sleepUntil(70 * time.Second)
		e.want(1, "tick started late")
	})
}

func TestAUsedLeaderKeepsItsLease(t *testing.T) {
	t.Parallel()
	inElection(t, "after StopJobs", func(e *election) {
		leader, _ := e.join(), e.join()
		e.sleepUntil(70 * time.Second)
		e.ok(leader.StopJobs())
		e.sleepUntil(140 * time.Second)
		e.wantLeader(leader.Elector)
		e.wantResignations(0)
	})
	inElection(t, "after work under Term", func(e *election) {
		leader, _ := e.joinWithoutJobs(), e.join()
		e.keepLease(leader)
		e.sleepUntil(80 * time.Second)
		e.wantLeader(leader)
		e.wantResignations(0)
	})
	// The standby asks at 1:01, and the leader reads that from 1:03.3 to 1:03.7.
	inElection(t, "if it is first used while it reads the request", func(e *election) {
		leader, _ := e.joinWithoutJobs(), e.join()
		e.sleepUntil(63 * time.Second)
		e.delay(400 * time.Millisecond)
		e.sleepUntil(63500 * time.Millisecond)
		e.keepLease(leader)
		e.sleepUntil(80 * time.Second)
		e.wantLeader(leader)
		e.wantResignations(0)
	})
}

func TestAStandbyAsksOnlyIfItCanStartTheTick(t *testing.T) {
	t.Parallel()
	inElection(t, "not for a call that ends too soon", func(e *election) {
		e.opts = options{schedule.WithTakeover(5 * time.Second)}
		leader, _ := e.joinWithoutJobs(), e.join()
		e.sleepUntil(80 * time.Second)
		e.wantLeader(leader)
		e.wantResignations(0)
	})
	inElection(t, "not for a health check", func(e *election) {
		e.crontab("0 0 3 * * *")
		leader, web := e.join(), e.joinWithoutJobs()
		for range 10 {
			_ = web.IsLeader(context.Background())
			time.Sleep(10 * time.Second)
		}
		e.wantLeader(leader.Elector)
		e.wantResignations(0)
	})
}
