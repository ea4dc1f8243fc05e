package move

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

const (
	job      = "report"
	interval = 2 * time.Second
	// runTime is longer than the offset between the replicas' timers. Otherwise even two old
	// replicas would run the same tick.
	runTime = time.Second
)

// A journal records which libraries ran each tick.
type journal struct {
	mu   sync.Mutex
	runs map[time.Time][]string
}

func (j *journal) run(library string) {
	j.mu.Lock()
	tick := time.Now().Round(interval)
	j.runs[tick] = append(j.runs[tick], library)
	j.mu.Unlock()
	<-time.After(runTime)
}

// await waits until the library has started the given number of further ticks, and returns the last
// of them.
func (j *journal) await(t *testing.T, library string, ticks int) time.Time {
	t.Helper()
	from := time.Now()
	for deadline := from.Add(time.Minute); time.Now().Before(deadline); {
		var seen int
		var last time.Time
		j.mu.Lock()
		for tick, by := range j.runs {
			if tick.After(from) && strings.Contains(strings.Join(by, " "), library) {
				seen++
				if tick.After(last) {
					last = tick
				}
			}
		}
		j.mu.Unlock()
		if seen >= ticks {
			return last
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("fewer than %d ticks were run by the %s library within a minute", ticks, library)
	return time.Time{}
}

// A fixture has the old Redis, the new nodes and the journal.
type fixture struct {
	*journal
	old   string
	nodes []string
}

func newFixture(t *testing.T) *fixture {
	addrs := redisproc.ForTest(t, 4).Addrs()
	return &fixture{journal: &journal{runs: map[time.Time][]string{}}, old: addrs[0],
		nodes: addrs[1:]}
}

func (f *fixture) redis(t *testing.T) *redis.Client {
	client := redis.NewClient(&redis.Options{Addr: f.old})
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func (f *fixture) add(t *testing.T, scheduler gocron.Scheduler, library string) {
	t.Helper()
	_, err := scheduler.NewJob(gocron.CronJob("*/2 * * * * *", true),
		gocron.NewTask(func() { f.run(library) }), gocron.WithName(job))
	if err != nil {
		t.Fatal(err)
	}
}

// A stopFunc stops a replica. It is idempotent.
type stopFunc func()

func stopOnce(t *testing.T, scheduler gocron.Scheduler) stopFunc {
	stop := sync.OnceFunc(func() {
		if err := scheduler.Shutdown(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func (f *fixture) startOld(t *testing.T) stopFunc {
	t.Helper()
	scheduler, err := before(f.redis(t))
	if err != nil {
		t.Fatal(err)
	}
	f.add(t, scheduler, "old")
	scheduler.Start()
	return stopOnce(t, scheduler)
}

func (f *fixture) startNew(t *testing.T, takesOver bool) stopFunc {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	locks, err := redlock.New(redlock.Config{Addrs: f.nodes, TTL: 4 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = locks.Close() })
	scheduler, locker, err := after(locks)
	if err != nil {
		t.Fatal(err)
	}
	f.add(t, scheduler, "new")
	if takesOver {
		if err := takeOver(ctx, locks, f.redis(t), job); err != nil {
			t.Fatal(err)
		}
	}
	if err := start(scheduler, locker); err != nil {
		t.Fatal(err)
	}
	stop := stopOnce(t, scheduler)
	return func() { stop(); cancel() }
}

func TestWithoutTakeOverBothLibrariesRunATick(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.startOld(t)
	f.startNew(t, false)
	tick := f.await(t, "new", 2)
	f.mu.Lock()
	defer f.mu.Unlock()
	if by := f.runs[tick]; len(by) != 2 {
		t.Errorf("the tick was run by %v, want both libraries; the page may be out of date", by)
	}
}

// This is a rolling deploy, after which one of the new replicas stops.
func TestWithTakeOverEachTickRunsOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	olds := []stopFunc{f.startOld(t), f.startOld(t), f.startOld(t)}
	first := f.await(t, "old", 2)
	var news []stopFunc
	var taken time.Time
	for i, stop := range olds {
		news = append(news, f.startNew(t, true))
		if i == 0 {
			taken = f.await(t, "new", 1)
		}
		stop()
		f.await(t, "new", 2)
	}
	news[0]()
	last := f.await(t, "new", 2)

	f.mu.Lock()
	defer f.mu.Unlock()
	missed := 0
	for tick := first; !tick.After(last); tick = tick.Add(interval) {
		switch by := f.runs[tick]; {
		case len(by) > 1:
			t.Errorf("the tick of %s was run by %v, want one run", tick.Format(time.TimeOnly), by)
		case len(by) == 0 && tick.After(taken):
			t.Errorf("no replica ran the tick of %s, after the new replicas had taken over",
				tick.Format(time.TimeOnly))
		case len(by) == 0:
			missed++
		}
	}
	if missed > 1 {
		t.Errorf("%d ticks were missed during the takeover, want at most 1", missed)
	}
}
