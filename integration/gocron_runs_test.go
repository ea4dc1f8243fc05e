package integration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Tests of the results, actions and repeats of Locker.NewScheduler, while nodes fail.

const steeredJob = "invoices"

// A steeredService is three replicas with one daily job, whose runs wait for the test.
type steeredService struct {
	*fixture
	operator *redlock.Client
	due      time.Time
	runs     chan steeredRun
	reports  chan schedule.TickEvent
	token    uint64 // of the last run
}

// A steeredRun ends with the error that is sent to result, or with its context.
type steeredRun struct {
	tick      schedule.Tick
	ctx       context.Context
	scheduler gocron.Scheduler
	result    chan error
}

func startSteeredService(t *testing.T, opts ...gocron.JobOption) *steeredService {
	long.Test(t)
	v := &steeredService{fixture: newFixture(t, 3), runs: make(chan steeredRun, 100),
		reports: make(chan schedule.TickEvent, 100)}
	v.operator = v.admittedClient(redlock.Config{TTL: redlock.DefaultTTL})
	v.due = time.Now().Add(10 * time.Second).Truncate(time.Second).UTC()
	for range 3 {
		v.startReplica(opts)
	}
	return v
}

func (v *steeredService) startReplica(opts []gocron.JobOption) {
	locker, err := schedule.NewLocker(v.newClient(redlock.Config{TTL: redlock.DefaultTTL}),
		schedule.WithMissed(func(e schedule.TickEvent) { v.reports <- e }))
	v.must(err)
	s, err := locker.NewScheduler(gocron.WithLocation(time.UTC), gocron.WithGlobalJobOptions(opts...))
	v.must(err)
	v.Cleanup(func() { _ = s.Shutdown() }) // the test may have shut it down
	task := func(ctx context.Context) error {
		tick, _ := schedule.TickFromContext(ctx)
		result := make(chan error, 1)
		v.runs <- steeredRun{tick, ctx, s, result}
		select {
		case err := <-result:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	_, err = s.NewJob(gocron.CronJob(v.due.Format("5 4 15 * * *"), true), gocron.NewTask(task),
		gocron.WithName(steeredJob))
	v.must(err)
	s.Start()
}

// nextRun waits for a run, which must be one of the tick at the given time.
func (v *steeredService) nextRun(at time.Time) steeredRun {
	v.Helper()
	v.waitFor(2*time.Minute, "a run starts", func() bool { return len(v.runs) > 0 })
	run := <-v.runs
	if !run.tick.At.Equal(at) || run.tick.Token <= v.token {
		v.Fatalf("got %+v, want the tick at %v with a token above %d", run.tick, at, v.token)
	}
	v.token = run.tick.Token
	return run
}

// request returns the run that send asks for. The previous run may still hold its lock for a moment.
func (v *steeredService) request(send func() (schedule.Tick, error)) steeredRun {
	v.Helper()
	var tick schedule.Tick
	var err error
	v.waitFor(time.Minute, "the previous run has ended", func() bool {
		tick, err = send()
		return !errors.Is(err, schedule.ErrTickOverlap)
	})
	v.must(err)
	return v.nextRun(tick.At)
}

func (v *steeredService) rerun() (schedule.Tick, error) {
	return schedule.Rerun(v.Context(), v.operator, steeredJob, v.due)
}

func (v *steeredService) trigger() (schedule.Tick, error) {
	return schedule.Trigger(v.Context(), v.operator, steeredJob)
}

// wantResult waits until the history has a status for a run, with an error that contains text.
func (v *steeredService) wantResult(run steeredRun, want schedule.Fate, text string) {
	v.Helper()
	var got string
	if !v.eventually(time.Minute, func() bool {
		record, err := schedule.Why(v.Context(), v.operator, steeredJob, run.tick.At)
		got = fmt.Sprint(record, ", ", err)
		return record.Fate == want && strings.Contains(record.Err, text)
	}) {
		v.Fatalf("got %s; want %v with %q", got, want, text)
	}
}

func (v *steeredService) wantNothingElse() {
	v.Helper()
	for len(v.runs) > 0 {
		v.Errorf("got a further run: %+v", (<-v.runs).tick)
	}
	for len(v.reports) > 0 {
		v.Errorf("got a further report: %v", (<-v.reports).Err)
	}
}

func TestNewSchedulerStoresResultsAndTakesActionsWhileANodeIsDown(t *testing.T) {
	t.Parallel()
	v := startSteeredService(t)
	v.must(v.Nodes[0].Kill())
	run := v.nextRun(v.due)
	run.result <- errors.New("the bank is closed")
	v.wantResult(run, schedule.FateFailed, "the bank is closed")

	run = v.request(v.rerun)
	v.must(run.scheduler.Shutdown())
	if len(v.reports) == 0 {
		t.Fatal("Shutdown has returned, and the interrupted run is not reported")
	}
	if e := <-v.reports; !errors.Is(e.Err, schedule.ErrTickLost) || !e.Tick.At.Equal(v.due) {
		t.Errorf("got the report %v, want ErrTickLost for %v", e.Err, v.due)
	}

	run = v.request(v.rerun)
	run.result <- nil
	v.wantResult(run, schedule.FateSucceeded, "")

	run = v.request(v.trigger)
	v.must(schedule.Cancel(t.Context(), v.operator, steeredJob))
	v.wantResult(run, schedule.FateFailed, "run canceled")
	v.wantNothingElse()
}

func TestRepeatUnfinishedRepeatsARunAfterAShutdownAndAfterALostLock(t *testing.T) {
	t.Parallel()
	v := startSteeredService(t, schedule.RepeatUnfinished(true))
	v.must(v.nextRun(v.due).scheduler.Shutdown())

	second := v.nextRun(v.due)
	each(v.fixture, 2, v.Nodes, (*Node).Pause)
	v.waitFor(time.Minute, "the run is canceled", func() bool { return second.ctx.Err() != nil })
	if cause := context.Cause(second.ctx); !errors.Is(cause, redlock.ErrLost) {
		t.Errorf("the context ended with %v, want ErrLost", cause)
	}
	each(v.fixture, 2, v.Nodes, (*Node).Unpause)

	third := v.nextRun(v.due)
	if second.tick.Attempt != 2 || third.tick.Attempt != 3 {
		t.Errorf("got the attempts %d and %d, want 2 and 3", second.tick.Attempt, third.tick.Attempt)
	}
	third.result <- nil
	v.wantResult(third, schedule.FateSucceeded, "")
	v.wantNothingElse()
}
