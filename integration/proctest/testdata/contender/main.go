// Command contender keeps taking the lock "order" until its standard input is closed. For each hold
// it prints the fencing token and two times, in Unix nanoseconds: when it first and last saw the
// lock valid. Its arguments are the TTL and the nodes' addresses.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

func main() {
	ttl, err := time.ParseDuration(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	client, err := redlock.New(redlock.Config{Addrs: os.Args[2:], TTL: ttl, NodeTimeout: ttl / 4,
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	for ctx.Err() == nil {
		if lock, err := client.Lock(ctx, "order"); err == nil {
			hold(lock)
		}
	}
}

func hold(lock *redlock.Lock) {
	began := time.Now()
	time.Sleep(5 * time.Millisecond)
	if ended := time.Now(); lock.Remaining() > 0 {
		fmt.Println(lock.Token(), began.UnixNano(), ended.UnixNano())
	}
	_ = lock.Unlock(context.Background()) // if a node is late, the key expires
}
