// Command holder takes and releases a lock three times, and prints each fencing token. Its arguments
// are the name, the TTL and the nodes' addresses. It builds with every release.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

func main() {
	name, addrs := os.Args[1], os.Args[3:]
	ttl, err := time.ParseDuration(os.Args[2])
	check(err)
	client, err := redlock.New(redlock.Config{Addrs: addrs, TTL: ttl, NodeTimeout: ttl / 4})
	check(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	for range 3 {
		lock, err := client.Lock(ctx, name)
		check(err)
		fmt.Println(lock.Token())
		_ = lock.Unlock(ctx) // if a node is late, the key expires
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
