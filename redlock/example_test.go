package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// exampleClient returns a client of in-memory nodes. A real program calls redlock.New instead.
func exampleClient(nodes *redlocktest.Quorum, identity string) *redlock.Client {
	client, err := nodes.Client(redlock.Config{Identity: identity, NodeTimeout: 2 * time.Second})
	if err != nil {
		panic(err)
	}
	return client
}

// A program creates one client, with the addresses of three or five independent Redis servers.
func ExampleNew() {
	client, err := redlock.New(redlock.Config{
		Addrs:  []string{"redis-1:6379", "redis-2:6379", "redis-3:6379"},
		Prefix: "billing:", // separates this service from others on the same servers
	})
	if err != nil {
		log.Fatal(err) // the Config is invalid; New does not wait for the servers
	}
	defer client.Close()
}

// A whole Redis Cluster is one node. List any one member, and put a hash tag into Prefix.
func ExampleConfig_cluster() {
	client, err := redlock.New(redlock.Config{
		Addrs:  []string{"any-member:6379"},
		Prefix: "{billing}:",
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
}

// Pass your own go-redis client for settings that an address cannot express, such as several
// members to start from.
func ExampleConfig_clusterClient() {
	cluster := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{"member-1:6379", "member-2:6379", "member-3:6379"},
	})
	defer cluster.Close()
	client, err := redlock.New(redlock.Config{
		Redis:  []redis.UniversalClient{cluster},
		Prefix: "{billing}:",
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
}

// Replacing node C with node D takes two deploys. The first lists D as joining, so old and new
// replicas still exclude each other. The second, once no old replica is left, removes Joining.
// docs/changing-nodes.md has the plans for other changes.
func ExampleConfig_joining() {
	nodes := redlocktest.Start(nil, 4)
	defer nodes.Close()
	a, b, c, d := nodes.Node(0), nodes.Node(1), nodes.Node(2), nodes.Node(3)
	ctx := context.Background()

	cfg := redlock.Config{NodeTimeout: 2 * time.Second}
	before, err := nodes.ClientOf(cfg, a, b, c) // as with Addrs: A, B, C
	if err != nil {
		log.Fatal(err)
	}
	cfg.Joining = []string{d.Name()}
	during, err := nodes.ClientOf(cfg, a, b, d)
	if err != nil {
		log.Fatal(err)
	}
	for _, node := range during.Nodes(ctx) {
		fmt.Println(node.Node, "is joining:", node.Joining)
	}

	lock, err := during.Lock(ctx, "report")
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Unlock(ctx)
	_, err = before.TryLock(ctx, "report")
	fmt.Println("an old replica finds the lock held:", errors.Is(err, redlock.ErrHeld))

	// Output:
	// node-0:6379 is joining: false
	// node-1:6379 is joining: false
	// node-3:6379 is joining: true
	// an old replica finds the lock held: true
}

// Do is all that most programs need: it waits for the lock, renews it and releases it.
func ExampleClient_Do() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	client := exampleClient(nodes, "web-1")

	err := client.Do(context.Background(), "report",
		func(ctx context.Context, lock *redlock.Lock) error {
			fmt.Println("one process at a time:", lock.Name())
			return ctx.Err() // ctx ends if the lock is lost
		})
	fmt.Println(err)

	// Output:
	// one process at a time: report
	// <nil>
}

// TryDo skips the work if another process is already doing it.
func ExampleClient_TryDo() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	ctx := context.Background()
	web1, web2 := exampleClient(nodes, "web-1"), exampleClient(nodes, "web-2")

	err := web1.TryDo(ctx, "clean up", func(ctx context.Context, _ *redlock.Lock) error {
		err := web2.TryDo(ctx, "clean up", func(context.Context, *redlock.Lock) error {
			return errors.New("never called")
		})
		if errors.Is(err, redlock.ErrHeld) {
			fmt.Println("web-2: already running elsewhere")
		}
		return nil
	})
	fmt.Println("web-1:", err)

	// Output:
	// web-2: already running elsewhere
	// web-1: <nil>
}

// DoAny with Slots is a semaphore. Here two exports may run at a time, and web-1 already runs one,
// so web-2 gets the other slot. A third caller would wait.
func ExampleClient_DoAny() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	ctx := context.Background()
	web1, web2 := exampleClient(nodes, "web-1"), exampleClient(nodes, "web-2")
	slots := redlock.Slots("export", 2)
	busy, err := web1.Lock(ctx, slots[0])
	if err != nil {
		log.Fatal(err)
	}
	defer busy.Unlock(ctx)
	fmt.Println("web-1 has", busy.Name())

	err = web2.DoAny(ctx, slots, func(ctx context.Context, slot *redlock.Lock) error {
		fmt.Println("web-2 has", slot.Name())
		return ctx.Err() // ctx ends if the slot is lost
	})
	if err != nil {
		log.Fatal(err)
	}

	// Output:
	// web-1 has export
	// web-2 has export#2
}

// TryLock does not wait. Its errors distinguish a held lock from failing nodes.
func ExampleClient_TryLock() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	ctx := context.Background()
	lock, err := exampleClient(nodes, "web-1").TryLock(ctx, "report")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer lock.Unlock(ctx)

	_, err = exampleClient(nodes, "web-2").TryLock(ctx, "report")
	var round *redlock.RoundError
	switch {
	case errors.Is(err, redlock.ErrHeld) && errors.As(err, &round):
		fmt.Println("held by", round.Holder)
	case errors.Is(err, redlock.ErrNoQuorum):
		fmt.Println("too few nodes answered:", err)
	}

	// Output:
	// held by web-1
}

// A resource that remembers the largest token can reject the late write of an earlier holder.
// docs/locks.md shows the same check in SQL.
func ExampleLock_Token() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	ctx := context.Background()
	var largest uint64
	write := func(token uint64) string {
		if token < largest {
			return "rejected"
		}
		largest = token
		return "accepted"
	}

	first, err := exampleClient(nodes, "web-1").Lock(ctx, "report")
	if err != nil {
		log.Fatal(err)
	}
	_ = first.Unlock(ctx) // stands for a lock that expires while web-1 is paused
	second, err := exampleClient(nodes, "web-2").Lock(ctx, "report")
	if err != nil {
		log.Fatal(err)
	}
	defer second.Unlock(ctx)

	fmt.Println("web-2:", write(second.Token()))
	fmt.Println("web-1:", write(first.Token()))

	// Output:
	// web-2: accepted
	// web-1: rejected
}

// Detach and Resume pass a held lock to another process, for example across a restart. Use each
// handle only once, and before Until. If a queue can deliver it twice, drop the second delivery.
func ExampleLock_Detach() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	ctx := context.Background()
	lock, err := exampleClient(nodes, "old process").TryLock(ctx, "report")
	if err != nil {
		fmt.Println(err)
		return
	}
	handle, err := lock.Detach()
	if err != nil {
		fmt.Println(err)
		return
	}

	resumed, err := exampleClient(nodes, "new process").Resume(ctx, handle)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer resumed.Unlock(ctx)
	fmt.Println(resumed.Name(), resumed.Token() == lock.Token())

	// Output:
	// report true
}
