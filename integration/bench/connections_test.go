package main

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func TestTheObserversOwnConnectionIsNotCounted(t *testing.T) {
	t.Parallel()
	addr := redisproc.ForTest(t, 1)[0].Addr()
	observer := redis.NewClient(&redis.Options{Addr: addr, PoolSize: 1})
	defer observer.Close()
	clients := peers.DialAll([]string{addr}, nil)
	defer peers.CloseAll(clients)
	got, err := countConnections(t.Context(), observer, func() error {
		return clients[0].Ping(t.Context()).Err()
	})
	if want := (connectionCount{open: 1, peak: 1, accepted: 1}); err != nil || got != want {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
}
