package integration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Three replicas share their Redis with a full cache, and one of them restarts every few seconds.
// QUORUMLOCK_EVICT_FOR sets the duration.
func TestASingleRedisEvicts(t *testing.T) {
	t.Parallel()
	length, err := time.ParseDuration(cmp.Or(os.Getenv("QUORUMLOCK_EVICT_FOR"), "40s"))
	if err != nil {
		t.Fatal(err)
	}
	for _, policy := range []string{"volatile-lru", "allkeys-lru"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 1, WithConfig("maxmemory 8mb", "maxmemory-policy "+policy))
			f.must(f.admittedClient(redlock.Config{}).Close())
			s := &evictedService{fixture: f, since: time.Now(), runs: map[string]int{}}
			cache := redis.NewClient(&redis.Options{Addr: f.Addrs()[0]})
			defer cache.Close()
			ctx, cancel := context.WithTimeout(t.Context(), length)
			defer cancel()
			var churn sync.WaitGroup
			churn.Go(func() { s.fillCache(ctx, cache) })
			stops, restarts := []func(){s.start(), s.start(), s.start()}, 0
			for every := time.Tick(7 * time.Second); ctx.Err() == nil; restarts++ {
				<-every
				stops[restarts%3]()
				stops[restarts%3] = s.start()
			}
			for _, stop := range stops {
				stop()
			}
			churn.Wait()
			t.Logf("%d restarts, %s evicted keys", restarts,
				cache.InfoMap(t.Context(), "stats").Item("Stats", "evicted_keys"))
			s.check()
			got := f.newClient(redlock.Config{}).Nodes(t.Context())[0].Warnings
			if !strings.Contains(fmt.Sprint(got), "has evicted keys") {
				t.Errorf("got the warnings %q, want one about evicted keys", got)
			}
		})
	}
}

// Clients compete for a lock on a full cache, which evicts all that it may several times a second.
// Under allkeys-lru that is ql:node too, like a flush, so those evictions are rare.
func TestAnEvictedLockHasOneHolder(t *testing.T) {
	t.Parallel()
	for policy, pause := range map[string]time.Duration{
		"volatile-lru": 200 * time.Millisecond, "allkeys-lru": 3 * ttl,
	} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 1, WithConfig("maxmemory 8mb", "maxmemory-policy "+policy))
			f.must(f.admittedClient(redlock.Config{}).Close())
			cache := redis.NewClient(&redis.Options{Addr: f.Addrs()[0]})
			defer cache.Close()
			ctx, cancel := context.WithCancel(t.Context())
			var clients sync.WaitGroup
			defer clients.Wait()
			defer cancel()
			e := &evictedLock{fixture: f}
			for range 3 {
				c := f.newClient(redlock.Config{})
				clients.Go(func() { e.compete(ctx, c) })
			}
			for range max(3, 10*time.Second/pause) {
				won := e.wins.Load()
				time.Sleep(pause)
				f.waitFor(settleTimeout, "a client wins", func() bool { return e.wins.Load() > won })
				cache.SetRange(ctx, "burst", 8<<20, "x") // a full node may refuse
				cache.Del(ctx, "burst")
			}
			evicted := cache.InfoMap(ctx, "stats").Item("Stats", "evicted_keys")
			if t.Logf("%d holders, %s evicted keys", e.wins.Load(), evicted); evicted == "0" {
				t.Error("no key was evicted")
			}
		})
	}
}

// An evictedLock checks the holders of one name.
type evictedLock struct {
	*fixture
	wins atomic.Int64

	mu   sync.Mutex // guards last
	last *redlock.Lock
}

// compete keeps trying the lock until ctx ends, and holds it long enough for an eviction.
func (e *evictedLock) compete(ctx context.Context, c *redlock.Client) {
	for every := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-every {
		if l, err := c.TryLock(ctx, "invoice"); err == nil {
			e.won(l)
			time.Sleep(150 * time.Millisecond)
			_ = l.Unlock(ctx) // allkeys-lru can end the lock
		}
	}
}

func (e *evictedLock) won(l *redlock.Lock) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.last != nil && e.last.Remaining() > 0 && l.Remaining() > 0 {
		e.Errorf("two holders, with tokens %d and %d", e.last.Token(), l.Token())
	}
	if e.last != nil && l.Token() <= e.last.Token() {
		e.Errorf("got the token %d after %d", l.Token(), e.last.Token())
	}
	e.last = l
	e.wins.Add(1)
}

// evictedIntervals has the interval of each job of an evictedService, in seconds.
var evictedIntervals = []int{1, 2, 5, 7, 20, 30, 60, 90}

// An evictedService has jobs from a table, so that new replicas check all earlier ticks. Every
// second job catches up.
type evictedService struct {
	*fixture
	since time.Time

	mu       sync.Mutex     // guards the fields below
	runs     map[string]int // by tickName
	missed   []string
	lost     int
	vanished int // how often a job's hash was missing after a burst
}

func tickName(tick schedule.Tick) string { return fmt.Sprint(tick.Job, " at ", tick.At) }

// fillCache writes 400 kB a second until ctx ends. Every 10 to 30 s, a value that is as large as
// the memory makes the server evict all that it may.
func (s *evictedService) fillCache(ctx context.Context, cache *redis.Client) {
	value, every := strings.Repeat("x", 20_000), time.Tick(50*time.Millisecond)
	for burst := time.Now().Add(10 * time.Second); ctx.Err() == nil; <-every {
		cache.Set(ctx, fmt.Sprint("cache:", rand.Int()), value, time.Hour) // a full node may refuse
		if time.Now().Before(burst) {
			continue
		}
		burst = time.Now().Add(10*time.Second + rand.N(20*time.Second))
		cache.SetRange(ctx, "burst", 8<<20, "x")
		for _, seconds := range evictedIntervals {
			n, err := cache.Exists(ctx, fmt.Sprint("ql:h:ql:job:every-", seconds)).Result()
			if err == nil && n == 0 {
				s.record(func() { s.vanished++ })
			}
		}
		cache.Del(context.WithoutCancel(ctx), "burst")
	}
}

func (s *evictedService) record(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *evictedService) rows(context.Context, ...string) (rows []schedule.Job, _ error) {
	for i, seconds := range evictedIntervals {
		row := schedule.Job{Name: fmt.Sprint("every-", seconds), Since: s.since,
			When: gocron.DurationJob(time.Duration(seconds) * time.Second),
			Run: func(_ context.Context, tick schedule.Tick) error {
				s.record(func() { s.runs[tickName(tick)]++ })
				return nil
			}}
		if i%2 == 0 {
			row.Options = []schedule.JobOption{schedule.WithCatchUp(3, time.Hour)}
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// start starts a replica with a new client.
func (s *evictedService) start() (stop func()) {
	c := s.newClient(redlock.Config{})
	replica, err := schedule.New(c, schedule.WithSource(s.rows, 5*time.Second),
		schedule.WithLogger(slog.New(slog.DiscardHandler)),
		schedule.WithObserver(&schedule.Observer{Missed: func(e schedule.TickEvent) {
			if errors.Is(e.Err, schedule.ErrTickMissed) {
				s.record(func() { s.missed = append(s.missed, tickName(e.Tick)) })
			} else {
				s.record(func() { s.lost += 1 + e.Earlier })
			}
		}}))
	s.must(err)
	replica.Start()
	return func() { s.must(replica.Shutdown(s.Context()), c.Close()) }
}

func (s *evictedService) check() {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := 0
	for _, seconds := range evictedIntervals {
		due += int(time.Now().Unix())/seconds - int(s.since.Unix())/seconds
	}
	s.Logf("%d of %d ticks ran; %d reports of missed ticks; %d ticks reported as lost;"+
		" %d histories evicted", len(s.runs), due, len(s.missed), s.lost, s.vanished)
	for tick, n := range s.runs {
		if n > 1 {
			s.Errorf("%s ran %d times", tick, n)
		}
	}
	for _, tick := range s.missed {
		if s.runs[tick] > 0 {
			s.Errorf("%s ran, and was reported as missed", tick)
		}
	}
	if s.vanished == 0 || 2*len(s.runs) < due {
		s.Error("want evicted histories, and runs of most ticks")
	}
}
