package integration

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Tests of gocron with a Locker, while the nodes are frozen.

// gocronStopTimeout is how long gocron's Shutdown waits for running jobs.
const gocronStopTimeout = 3 * time.Second

// A countingLocker counts the Lock calls in progress.
type countingLocker struct {
	gocron.Locker
	inside atomic.Int32
}

func (l *countingLocker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	l.inside.Add(1)
	defer l.inside.Add(-1)
	return l.Locker.Lock(ctx, job)
}

// startGocron starts a scheduler with the given number of jobs, which are due every second.
func (f *fixture) startGocron(
	c *redlock.Client, jobs int, task func(context.Context),
) (gocron.Scheduler, *countingLocker) {
	f.Helper()
	locker, err := schedule.NewLocker(c)
	f.must(err)
	counted := &countingLocker{Locker: locker}
	s, err := gocron.NewScheduler(gocron.WithDistributedLocker(counted),
		gocron.WithStopTimeout(gocronStopTimeout), gocron.WithLocation(time.UTC))
	f.must(err)
	f.must(locker.Bind(s))
	for i := range jobs {
		_, err := s.NewJob(gocron.DurationJob(time.Second), gocron.NewTask(task),
			gocron.WithName(fmt.Sprint("job ", i)))
		f.must(err)
	}
	s.Start()
	return s, counted
}

// shutdownInTime shuts the scheduler down, and fails the test if that exceeds gocronStopTimeout.
func (f *fixture) shutdownInTime(s gocron.Scheduler) error {
	f.Helper()
	start := time.Now()
	err := s.Shutdown()
	took := time.Since(start)
	f.Logf("Shutdown took %v: %v", took.Round(time.Millisecond), err)
	if took > gocronStopTimeout+2*time.Second {
		f.Errorf("Shutdown took %v, want at most gocron's stop time, %v", took, gocronStopTimeout)
	}
	return err
}

// go-co-op/gocron #835, #837, #818: Shutdown hung, or goroutines stayed, when jobs did not end in
// time.
func TestShutdownWithJobsInsideLockOverFrozenNodes(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	started := f.goroutines()
	c := f.admittedClient(redlock.Config{})
	const jobs = 20
	var runs atomic.Int32
	s, locker := f.startGocron(c, jobs, func(context.Context) { runs.Add(1) })
	f.waitFor(20*time.Second, "jobs run", func() bool { return runs.Load() >= jobs })
	each(f, 3, f.Nodes, (*Node).Pause)
	f.waitFor(20*time.Second, "all jobs are inside Lock",
		func() bool { return locker.inside.Load() >= jobs })
	f.must(f.shutdownInTime(s))
	if n := locker.inside.Load(); n > 0 {
		t.Errorf("%d calls are still inside Lock", n)
	}
	f.must(ignore(c.Close(), redlock.ErrNoQuorum))
	started.waitForAtMost(1) // the test's own goroutine
}

// Here the task ignores its context. Its lock is renewed until the client is closed, and then
// expires.
func TestShutdownWithATaskThatIgnoresItsContext(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	started := f.goroutines()
	other := f.admittedClient(redlock.Config{})
	c := f.newClient(redlock.Config{})
	begun, release := make(chan struct{}, 1), make(chan struct{})
	s, _ := f.startGocron(c, 1, func(context.Context) {
		begun <- struct{}{}
		<-release
	})
	<-begun
	each(f, 3, f.Nodes, (*Node).Pause)
	if err := f.shutdownInTime(s); !errors.Is(err, gocron.ErrStopJobsTimedOut) {
		t.Errorf("Shutdown: %v, want ErrStopJobsTimedOut", err)
	}
	start := time.Now()
	f.must(ignore(c.Close(), redlock.ErrNoQuorum))
	if took := time.Since(start); took > 4*ttl/4+time.Second {
		t.Errorf("Close took %v, want at most 4 x NodeTimeout", took)
	}
	each(f, 3, f.Nodes, (*Node).Unpause)
	ran := make(chan struct{}, 100)
	second, _ := f.startGocron(other, 1, func(context.Context) { ran <- struct{}{} })
	select {
	case <-ran:
	case <-time.After(4 * ttl):
		t.Errorf("no other replica runs the job within %v after the first one closed", 4*ttl)
	}
	close(release)
	f.must(second.Shutdown(), other.Close())
	started.waitForAtMost(1) // the test's own goroutine
}
