package rediscluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A load is a service whose replicas contend for two locks and run a job each second. It fails the
// test if a lock has two holders, a token falls, or a tick runs twice.
type load struct {
	t       *testing.T
	clients []*redlock.Client

	mu        sync.Mutex
	holders   map[string]*redlock.Lock // the latest, by name
	grantedAt []time.Time              // by client: when it last got a lock
	pause     time.Duration            // the longest time without a grant since it was last logged
	ticks     map[time.Time]bool
	lastTick  time.Time
}

// startLoad starts a replica for each configuration, and waits until all make progress.
func startLoad(t *testing.T, configs ...redlock.Config) *load {
	t.Helper()
	l := &load{t: t, holders: map[string]*redlock.Lock{}, ticks: map[time.Time]bool{},
		grantedAt: slices.Repeat([]time.Time{time.Now()}, len(configs))}
	for _, cfg := range configs {
		l.clients = append(l.clients, connect(t, cfg))
	}
	realclient.Admit(t, l.clients[0])
	var workers sync.WaitGroup
	t.Cleanup(workers.Wait) // they end with the test's context
	for i, client := range l.clients {
		workers.Go(func() { l.work(i, client.Lock, "waited", 200*time.Millisecond) })
		workers.Go(func() { l.work(i, client.TryLock, "renewed", shortTTL/2) })
		s, err := schedule.New(client)
		must(t, err)
		t.Cleanup(func() { _ = s.Shutdown(t.Context()) }) // at once: that context has ended
		_, err = s.Add("job", gocron.DurationJob(time.Second), l.runTick,
			schedule.WithCatchUp(5, time.Minute))
		must(t, err)
		s.Start()
	}
	l.awaitProgress("the start")
	return l
}

type lockFunc func(context.Context, string, ...redlock.LockOption) (*redlock.Lock, error)

func (l *load) work(client int, take lockFunc, name string, maxHold time.Duration) {
	for ctx := l.t.Context(); ctx.Err() == nil; time.Sleep(rand.N(300 * time.Millisecond)) {
		if held, err := take(ctx, name); err == nil {
			l.record(client, held)
			_ = staysHeld(held, rand.N(maxHold)) // faults may end it
			_ = held.Unlock(ctx)
		}
	}
}

func (l *load) record(client int, held *redlock.Lock) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// The previous lock is read first. If the new one is still valid after that, the previous one
	// was either valid at the same time, or earlier.
	previous := l.holders[held.Name()]
	overlap := previous.Remaining() > 0
	if held.Remaining() <= 0 {
		return
	}
	if overlap {
		l.t.Errorf("two holders: %v and %v", previous, held)
	}
	if previous != nil && held.Token() <= previous.Token() {
		l.t.Errorf("the token fell: %v after %v", held, previous)
	}
	l.pause = max(l.pause, time.Since(slices.MaxFunc(l.grantedAt, time.Time.Compare)))
	l.holders[held.Name()], l.grantedAt[client] = held, time.Now()
}

func (l *load) runTick(_ context.Context, tick schedule.Tick) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ticks[tick.At] {
		l.t.Errorf("the tick of %v ran twice", tick.At)
	}
	l.ticks[tick.At] = true
	if tick.At.After(l.lastTick) {
		l.lastTick = tick.At
	}
	return nil
}

// awaitProgress waits until a tick has run and each client has got a lock. The first second does
// not count, because replies from before the event may still be on their way.
func (l *load) awaitProgress(event string) {
	l.t.Helper()
	from := time.Now().Add(time.Second)
	eventually(l.t, "locks and ticks go on after "+event, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.lastTick.Before(from) {
			return fmt.Errorf("the last tick was due at %v", l.lastTick)
		}
		if i := slices.IndexFunc(l.grantedAt, from.After); i >= 0 {
			return fmt.Errorf("client %d got its last lock at %v", i, l.grantedAt[i])
		}
		l.t.Logf("%s: no lock for %v", event, l.pause.Round(100*time.Millisecond))
		l.pause = 0
		return nil
	})
}
