package guides

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// inGroup lets at most n runs of a group's jobs work at a time, on all replicas together.
func inGroup(client *redlock.Client, group string, n int,
	job func(context.Context, schedule.Tick) error,
) func(context.Context, schedule.Tick) error {
	return func(ctx context.Context, tick schedule.Tick) error {
		return client.DoAny(ctx, redlock.Slots(group, n),
			func(ctx context.Context, _ *redlock.Lock) error { return job(ctx, tick) })
	}
}

// takeASecond is a placeholder for work under a lock.
func takeASecond[L any](context.Context, L) error {
	time.Sleep(time.Second)
	return nil
}

// wantSeconds makes the calls concurrently, and checks how long they take together.
func wantSeconds(t *testing.T, want time.Duration, calls ...func() error) {
	t.Helper()
	began := time.Now()
	var all sync.WaitGroup
	for _, call := range calls {
		all.Go(func() {
			if err := call(); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(10 * time.Millisecond)
	}
	all.Wait()
	if got := time.Since(began) / time.Second; got != want {
		t.Errorf("%d calls took %d s, want %d s", len(calls), got, want)
	}
}

func TestTheSixthExportWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, client := t.Context(), newClient(t, redlocktest.Start(t, 3))
		export := takeASecond[*redlock.Lock]
		call := func() (err error) {
			err = client.DoAny(ctx, redlock.Slots("export", 5), export) // five at a time
			return err
		}
		wantSeconds(t, 1, call, call, call, call, call)
		wantSeconds(t, 2, call, call, call, call, call, call)
	})
}

func TestReadersShareAndWritersExclude(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, client := t.Context(), newClient(t, redlocktest.Start(t, 3))
		read, write := takeASecond[*redlock.Lock], takeASecond[[]*redlock.Lock]
		slots := redlock.Slots("catalog", 8)
		reader := func() error { return client.DoAny(ctx, slots, read) }
		writer := func() error { return client.DoAll(ctx, slots, write) }
		wantSeconds(t, 3, reader, reader, reader, writer, writer)
	})
}

func TestAGroupIsLimitedOnAllReplicas(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := redlocktest.Start(t, 3)
		var running, runs atomic.Int32
		job := func(ctx context.Context, tick schedule.Tick) error {
			if n := running.Add(1); n > 2 {
				t.Errorf("%d jobs work at a time, want at most 2", n)
			}
			defer running.Add(-1)
			runs.Add(1)
			return takeASecond(ctx, tick)
		}
		for range 3 {
			client := newClient(t, nodes)
			scheduler, err := schedule.New(client)
			check(t, err)
			defer scheduler.Shutdown(t.Context())
			for i := range 6 {
				_, err = scheduler.Add(fmt.Sprint("export ", i), gocron.CronJob("1 * * * *", false),
					inGroup(client, "exports", 2, job))
				check(t, err)
			}
			scheduler.Start()
		}
		time.Sleep(90 * time.Second)
		if got := runs.Load(); got != 6 {
			t.Errorf("got %d runs, want 6", got)
		}
	})
}
