package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/schedule"
)

// A workload uses a client until the turn ends.
type workload struct {
	name string
	size int
	run  func(t connectionTurn, ctx context.Context, size int) error
}

var workloads = []workload{
	{"idle", 0, connectionTurn.stayIdle},
	{"1 caller", 1, connectionTurn.lockInLoops},
	{"64 callers", 64, connectionTurn.lockInLoops},
	{"512 callers", 512, connectionTurn.lockInLoops},
	{"64 waiters", 64, connectionTurn.waitForLocks},
	{"20 jobs", 20, connectionTurn.runJobs},
	{"1000 jobs", 1000, connectionTurn.runJobs},
}

func (t connectionTurn) stayIdle(ctx context.Context, _ int) error {
	sleep.For(ctx, t.duration)
	return nil
}

func (t connectionTurn) lockInLoops(ctx context.Context, callers int) error {
	lockCase{callers: callers}.loop(ctx, &t.library, t.client, t.duration)
	return nil
}

// waitForLocks waits for names that stay held. Their holder needs no connection.
func (t connectionTurn) waitForLocks(ctx context.Context, waiters int) error {
	names, mset := make([]string, waiters), []any{"MSET"}
	for i := range names {
		names[i] = fmt.Sprint("held/", i)
		mset = append(mset, names[i], "another program")
	}
	if err := t.observer.Do(ctx, mset...).Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, t.duration)
	defer cancel()
	errs := make([]error, waiters)
	var callers sync.WaitGroup
	for i, name := range names {
		callers.Go(func() {
			if _, err := t.client.Lock(ctx, name); err == nil {
				errs[i] = fmt.Errorf("got the lock %s without a wait", name)
			}
		})
	}
	callers.Wait()
	return errors.Join(errs...)
}

func (t connectionTurn) runJobs(ctx context.Context, jobs int) (err error) {
	replica, err := startLockerScheduler(t.client, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, replica.stop()) }()
	eachSecond := cadence{interval: time.Second}
	if err := replica.addJobs("job", jobs, eachSecond, func(schedule.Tick) {}); err != nil {
		return err
	}
	sleep.For(ctx, t.duration)
	return nil
}
