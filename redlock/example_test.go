package redlock_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// exampleClient returns a client of in-memory nodes. A real program calls redlock.New instead.
func exampleClient(nodes *redlocktest.Quorum, identity string) *redlock.Client {
	client, err := nodes.Client(redlock.Config{Identity: identity})
	if err != nil {
		panic(err)
	}
	return client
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

// Detach and Resume pass a held lock to another process, for example across a restart.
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
