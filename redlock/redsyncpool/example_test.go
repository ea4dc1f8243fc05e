package redsyncpool_test

import (
	"context"
	"log"

	"github.com/go-redsync/redsync/v4"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redsyncpool"
)

// Code that still uses redsync shares the nodes and connections of a redlock client. This needs
// Redis servers, because the nodes of redlocktest do not understand redsync's commands.
func ExamplePools() {
	client, err := redlock.New(redlock.Config{
		Addrs: []string{"redis-1:6379", "redis-2:6379", "redis-3:6379"},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	mutex := redsync.New(redsyncpool.Pools(client)...).NewMutex("report")
	if err := mutex.LockContext(context.Background()); err != nil {
		log.Print(err)
		return
	}
	defer mutex.Unlock()
	// Until then, client.TryLock(ctx, "report") fails with redlock.ErrHeld.
}
