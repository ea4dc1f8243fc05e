// Command lock is the program of docs/locks.md.
package main

import (
	"context"
	"log"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

func main() {
	client, err := redlock.New(redlock.Config{ // one client per process
		Addrs: []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	ctx := context.Background()
	err = client.Do(ctx, "report", func(ctx context.Context, lock *redlock.Lock) error {
		log.Print("got the lock with token ", lock.Token())
		return buildReport(ctx) // ctx is canceled if the lock is lost
	})
	if err != nil {
		log.Fatal(err)
	}
}

func buildReport(ctx context.Context) error {
	select {
	case <-time.After(5 * time.Second):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
