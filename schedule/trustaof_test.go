package schedule_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Three replicas contend for a lock and run a job each second, while their only Redis is killed.
//
//	QUORUMLOCK_ROUNDS=100 go test ./schedule -run TrustAOF -v
func TestTrustAOFSurvivesKills(t *testing.T) {
	t.Parallel()
	server := redisproc.ForTest(t, 1, redisproc.WithConfig("appendonly yes", "appendfsync always"))[0]
	cfg := realclient.Config("", time.Minute, server.Addr())
	cfg.TrustAOF = true
	realclient.Admitted(t, cfg)
	since := func() string { return realclient.Do(t, server, "HGET", "ql:node", "since") }
	admitted, w := since(), &killWitness{t: t, ticks: make(map[int64]bool)}
	stop := w.startReplicas(cfg)
	defer stop()

	var pauses []time.Duration
	for round := range seeded.Number(t, "QUORUMLOCK_ROUNDS", 3) {
		w.awaitTickAfter(time.Now())
		time.Sleep(rand.N(time.Second)) // varies the moment within the tick
		realclient.Must(t, server.Kill())
		time.Sleep(rand.N(time.Second))
		realclient.Must(t, server.Restart(false))
		pauses = append(pauses, w.awaitLockAfter(time.Now()).Round(time.Millisecond))
		if since() != admitted {
			t.Fatalf("round %d: the server was quarantined", round)
		}
	}
	w.awaitTickAfter(time.Now())
	stop()
	slices.Sort(pauses)
	t.Logf("%d kills, %d locks, %d ticks; locks resumed after %v (median) and at most %v",
		len(pauses), w.locks, len(w.ticks), pauses[len(pauses)/2], slices.Max(pauses))

	realclient.Must(t, server.Restart(true))
	client := realclient.Connect(t, cfg)
	realclient.Eventually(t, "the empty server is quarantined", func() error {
		_, err := client.TryLock(t.Context(), "free")
		if err == nil {
			t.Fatal("the empty server granted a lock")
		} else if strings.Contains(err.Error(), "new, restarted or flushed") {
			return nil
		}
		return err
	})
}

// A killWitness checks the locks and ticks of the replicas.
type killWitness struct {
	t *testing.T

	mu       sync.Mutex // guards the fields below
	holder   *redlock.Lock
	locks    int
	lockedAt time.Time
	ticks    map[int64]bool
	lastTick time.Time
}

// startReplicas starts three replicas. stop returns when they have ended, and may be called twice.
func (w *killWitness) startReplicas(cfg redlock.Config) (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var replicas sync.WaitGroup
	for range 3 {
		client := realclient.Connect(w.t, cfg)
		s, err := schedule.New(client, schedule.WithLogger(cfg.Logger))
		realclient.Must(w.t, err)
		_, err = s.Add("each second", gocron.CronJob("* * * * * *", true), w.run)
		realclient.Must(w.t, err)
		s.Start()
		replicas.Go(func() {
			defer s.Shutdown(ctx)
			for ctx.Err() == nil {
				if lock, err := client.Lock(ctx, "contended"); err == nil {
					w.hold(lock)
				}
			}
		})
	}
	return func() { cancel(); replicas.Wait() }
}

// hold checks a new lock against the previous one, and releases it after a while.
func (w *killWitness) hold(lock *redlock.Lock) {
	w.mu.Lock()
	if w.holder != nil && (w.holder.Remaining() > 0 || w.holder.Token() >= lock.Token()) {
		w.t.Errorf("got token %d, while token %d has %v left", lock.Token(), w.holder.Token(),
			w.holder.Remaining())
	}
	w.holder, w.lockedAt = lock, time.Now()
	w.locks++
	w.mu.Unlock()
	time.Sleep(rand.N(20 * time.Millisecond))
	_ = lock.Unlock(context.Background()) // the client repeats a release that fails
}

func (w *killWitness) run(_ context.Context, tick schedule.Tick) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ticks[tick.At.Unix()] {
		w.t.Errorf("the tick of %v ran twice", tick.At)
	}
	w.ticks[tick.At.Unix()], w.lastTick = true, time.Now()
	return nil
}

func (w *killWitness) awaitTickAfter(at time.Time) { w.await("a tick", &w.lastTick, at) }

// awaitLockAfter returns how long after at a replica had the lock again.
func (w *killWitness) awaitLockAfter(at time.Time) time.Duration {
	w.await("a lock", &w.lockedAt, at)
	return time.Since(at)
}

// await polls until the time in one of w's fields is after at.
func (w *killWitness) await(what string, field *time.Time, at time.Time) {
	for done := false; !done; time.Sleep(5 * time.Millisecond) {
		if time.Since(at) > realclient.Patience {
			w.t.Fatalf("%s: not within %v", what, realclient.Patience)
		}
		w.mu.Lock()
		done = field.After(at)
		w.mu.Unlock()
	}
}
