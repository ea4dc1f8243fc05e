package schedule_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// Two replicas have the same job, and one of them runs it. In production, each replica is a process
// with a client from redlock.New. The job has only one tick, so that the example ends.
func ExampleLocker_NewScheduler() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	once := gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(time.Now().Add(5 * time.Second)))
	ran, done := context.WithTimeout(context.Background(), time.Minute)
	defer done()

	for _, name := range []string{"web-1", "web-2"} {
		locker, err := schedule.NewLocker(exampleClient(nodes, name))
		panicOnError(err)
		s, err := locker.NewScheduler(gocron.WithLocation(time.UTC)) // was gocron.NewScheduler
		panicOnError(err)
		_, err = s.NewJob(once, gocron.NewTask(func() {
			fmt.Println("building the report")
			done()
		}), gocron.WithName("report"))
		panicOnError(err)
		s.Start()
		defer s.Shutdown()
	}
	<-ran.Done()

	// Output:
	// building the report
}

// A deploy interrupts a run, and the next replica starts the same tick again.
func ExampleRepeatUnfinished() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	started := make(chan schedule.Tick, 100)
	startReplica := func(name string, work func(context.Context) error) gocron.Scheduler {
		locker, err := schedule.NewLocker(exampleClient(nodes, name))
		panicOnError(err)
		s, err := locker.NewScheduler()
		panicOnError(err)
		_, err = s.NewJob(gocron.DurationJob(time.Second),
			gocron.NewTask(func(ctx context.Context) error {
				tick, _ := schedule.TickFromContext(ctx)
				started <- tick
				return work(ctx)
			}), gocron.WithName("import"), schedule.RepeatUnfinished(true))
		panicOnError(err)
		s.Start()
		return s
	}

	old := startReplica("web-1", func(ctx context.Context) error {
		<-ctx.Done() // still at work when the deploy comes
		return ctx.Err()
	})
	interrupted := <-started
	panicOnError(old.Shutdown())

	next := startReplica("web-2", func(context.Context) error { return nil })
	defer next.Shutdown()
	for range cap(started) {
		if tick := <-started; tick.At.Equal(interrupted.At) {
			fmt.Println("the interrupted tick has attempt", tick.Attempt)
			break
		}
	}

	// Output:
	// the interrupted tick has attempt 2
}

// A task gets its tick from the context that gocron passes as the first parameter.
func ExampleTickFromContext() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	locker, err := schedule.NewLocker(exampleClient(nodes, "web-1"))
	panicOnError(err)
	s, err := locker.NewScheduler()
	panicOnError(err)
	defer s.Shutdown()

	ticks := make(chan schedule.Tick, 1)
	_, err = s.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()),
		gocron.NewTask(func(ctx context.Context) error {
			tick, _ := schedule.TickFromContext(ctx)
			ticks <- tick
			return nil
		}), gocron.WithName("report"))
	panicOnError(err)
	s.Start()
	tick := <-ticks
	fmt.Printf("%s: manual %t, fencing token %t\n", tick.Job, tick.Manual, tick.Token > 0)

	// Output:
	// report: manual true, fencing token true
}

// A unit test calls a task with a tick of its own, and needs no scheduler.
func ExampleContextWithTick() {
	task := func(ctx context.Context) {
		tick, _ := schedule.TickFromContext(ctx)
		fmt.Println("the report of", tick.Local().Format(time.DateOnly))
	}

	at := time.Date(2026, time.March, 1, 3, 0, 0, 0, time.UTC)
	task(schedule.ContextWithTick(context.Background(), schedule.Tick{Job: "report", At: at}))

	// Output:
	// the report of 2026-03-01
}

// An Observer sees the result of each run on its replica.
func ExampleWithLockerObserver() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	ended := make(chan schedule.TickEvent, 1)
	observer := &schedule.Observer{Ended: func(e schedule.TickEvent) { ended <- e }}
	locker, err := schedule.NewLocker(exampleClient(nodes, "web-1"),
		schedule.WithLockerObserver(observer))
	panicOnError(err)
	s, err := locker.NewScheduler()
	panicOnError(err)
	defer s.Shutdown()

	_, err = s.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()),
		gocron.NewTask(func() error { return errors.New("the disk is full") }),
		gocron.WithName("report"))
	panicOnError(err)
	s.Start()
	e := <-ended
	fmt.Println(e.Tick.Job, "failed:", e.Err)

	// Output:
	// report failed: the disk is full
}
