package guides

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// twoClients returns two clients of three real servers that vote.
func twoClients(t *testing.T) (clients []*redlock.Client) {
	nodes := redisproc.ForTest(t, 3)
	for range 2 {
		client, err := redlock.New(redlock.Config{Addrs: nodes.Addrs(), TTL: 2 * time.Minute,
			NodeTimeout: 30 * time.Second, Logger: slog.New(slog.DiscardHandler)})
		check(t, err)
		t.Cleanup(func() { check(t, client.Close()) })
		check(t, client.Admit(t.Context()))
		clients = append(clients, client)
	}
	return clients
}

func TestSmokeALockOnThreeServersHasOneHolder(t *testing.T) {
	t.Parallel()
	clients := twoClients(t)
	first, err := clients[0].Lock(t.Context(), "report")
	check(t, err)
	if _, err := clients[1].TryLock(t.Context(), "report"); !errors.Is(err, redlock.ErrHeld) {
		t.Fatalf("got %v, want ErrHeld", err)
	}
	check(t, first.Unlock(t.Context()))
	second, err := clients[1].Lock(t.Context(), "report")
	check(t, err)
	if second.Token() <= first.Token() {
		t.Errorf("got token %d after %d, want a larger one", second.Token(), first.Token())
	}
}

func TestSmokeATickOnThreeServersRunsOnOneReplica(t *testing.T) {
	t.Parallel()
	events := make(chan schedule.TickEvent, 1000) // more than are due before the timeout
	send := func(e schedule.TickEvent) { events <- e }
	for _, client := range twoClients(t) {
		scheduler, err := schedule.New(client,
			schedule.WithObserver(&schedule.Observer{Started: send, Skipped: send}))
		check(t, err)
		t.Cleanup(func() { check(t, scheduler.Shutdown(context.Background())) })
		_, err = scheduler.Add("report", gocron.DurationJob(2*time.Second), report)
		check(t, err)
		scheduler.Start()
	}
	ran, refused := map[time.Time]bool{}, map[time.Time]bool{}
	for timeout := time.After(3 * time.Minute); ; {
		select {
		case e := <-events:
			at := e.Tick.At
			if e.Err == nil && ran[at] {
				t.Fatalf("the tick of %v ran twice", at)
			}
			ran[at] = ran[at] || e.Err == nil
			refused[at] = refused[at] || errors.Is(e.Err, schedule.ErrTickTaken)
			if ran[at] && refused[at] {
				return
			}
		case <-timeout:
			t.Fatalf("got runs %v and refusals %v, want one tick with both", ran, refused)
		}
	}
}
