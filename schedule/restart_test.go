package schedule_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Timing of TestRestartBeforeTickLosesNoTick. Between two ticks, a majority of the nodes restarts
// and must vote again.
const (
	between   = 6 * time.Second
	everySix  = "*/6 * * * * *"
	restartAt = time.Second // before the tick
)

// A majority of the nodes restarts without its data shortly before each tick. The replicas have
// made no request since the previous tick.
func TestRestartBeforeTickLosesNoTick(t *testing.T) {
	t.Parallel()
	ways := map[string]func(*testing.T, *redlock.Client, func()){
		"Scheduler": byScheduler, "Locker": byLocker,
	}
	for _, count := range []int{1, 3} {
		for name, way := range ways {
			t.Run(fmt.Sprintf("%s, nodes=%d", name, count), func(t *testing.T) {
				t.Parallel()
				servers := redisproc.ForTest(t, count)
				var mu sync.Mutex
				runs := map[int64]int{} // by tick; every run starts before the next tick
				for range 2 {
					client, err := redlock.New(redlock.Config{Addrs: servers.Addrs(), TTL: 2 * time.Second,
						NodeTimeout: 500 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)})
					if err != nil {
						t.Fatal(err)
					}
					t.Cleanup(func() { client.Close() })
					way(t, client, func() {
						mu.Lock()
						defer mu.Unlock()
						runs[time.Now().Truncate(between).Unix()]++
					})
				}
				first := time.Now().Truncate(between).Add(2 * between)
				for i := range 3 {
					tick := first.Add(time.Duration(i) * between)
					<-time.After(time.Until(tick.Add(-restartAt)))
					for _, server := range servers[:count/2+1] {
						if err := server.Restart(true); err != nil {
							t.Fatal(err)
						}
					}
				}
				<-time.After(time.Until(first.Add(3*between - restartAt)))
				mu.Lock()
				defer mu.Unlock()
				for i := range 3 {
					tick := first.Add(time.Duration(i) * between)
					if got := runs[tick.Unix()]; got != 1 {
						t.Errorf("the tick at %s ran %d times, want once", tick.Format(time.TimeOnly), got)
					}
				}
			})
		}
	}
}

func byScheduler(t *testing.T, client *redlock.Client, ran func()) {
	s, err := schedule.New(client)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
	_, err = s.Add("job", gocron.CronJob(everySix, true), func(context.Context, schedule.Tick) error {
		ran()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
}

func byLocker(t *testing.T, client *redlock.Client, ran func()) {
	locker, err := schedule.NewLocker(client)
	if err != nil {
		t.Fatal(err)
	}
	s, err := gocron.NewScheduler(gocron.WithLocation(time.UTC), gocron.WithDistributedLocker(locker))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Shutdown() })
	_, err = s.NewJob(gocron.CronJob(everySix, true), gocron.NewTask(ran), gocron.WithName("job"))
	if err != nil {
		t.Fatal(err)
	}
	if err := locker.Bind(s); err != nil {
		t.Fatal(err)
	}
	s.Start()
}
