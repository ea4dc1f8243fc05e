// Command lock works under a lock; see docs/locks.md. Start three Redis servers as
// docs/getting-started.md shows, and run it in two terminals: the processes take turns.
package main

import (
	"context"
	"log"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

func main() {
	ctx := context.Background()
	addrs := []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}
	client := must(redlock.New(redlock.Config{Addrs: addrs, Prefix: "shop:"}))
	defer client.Close()
	err := client.Do(ctx, "report", func(ctx context.Context, lock *redlock.Lock) error {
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

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
