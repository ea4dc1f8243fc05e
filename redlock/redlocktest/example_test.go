package redlocktest_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// Two clients behave like two processes. In a test, pass your t to Start instead of nil, and it
// closes everything for you. Outside a synctest bubble, choose a NodeTimeout that a busy machine
// does not miss.
func Example() {
	q := redlocktest.Start(nil, 5)
	defer q.Close()
	ctx := context.Background()

	ours, err := q.Client(redlock.Config{NodeTimeout: 2 * time.Second})
	if err != nil {
		fmt.Println(err)
		return
	}
	other, err := q.Client(redlock.Config{Identity: "web-2", NodeTimeout: 2 * time.Second})
	if err != nil {
		fmt.Println(err)
		return
	}

	lock, err := other.TryLock(ctx, "nightly report")
	if err != nil {
		fmt.Println(err)
		return
	}
	_, err = ours.TryLock(ctx, "nightly report")
	if round, ok := errors.AsType[*redlock.RoundError](err); ok {
		fmt.Println("held:", errors.Is(err, redlock.ErrHeld), "by", round.Holder)
	}

	if err := lock.Unlock(ctx); err != nil {
		fmt.Println(err)
	}
	_, err = ours.TryLock(ctx, "nightly report")
	fmt.Println("after the unlock:", err)

	// Output:
	// held: true by web-2
	// after the unlock: <nil>
}

// Locks work while a majority of the nodes is up.
func ExampleNode_Stop() {
	q := redlocktest.Start(nil, 3)
	defer q.Close()
	c, err := q.Client(redlock.Config{NodeTimeout: 2 * time.Second})
	if err != nil {
		fmt.Println(err)
		return
	}

	q.Node(0).Stop()
	_, err = c.TryLock(context.Background(), "with one node down")
	fmt.Println(err)

	q.Node(1).Stop()
	_, err = c.TryLock(context.Background(), "with two nodes down")
	fmt.Println(errors.Is(err, redlock.ErrNoQuorum), errors.Is(err, redlock.ErrHeld))

	// Output:
	// <nil>
	// true false
}

// After a suspension, a process sees at its first check that its lock has expired.
func ExampleQuorum_StepClock() {
	q := redlocktest.Start(nil, 3)
	defer q.Close()
	c, err := q.Client(redlock.Config{NodeTimeout: 2 * time.Second})
	if err != nil {
		fmt.Println(err)
		return
	}
	lock, err := c.Lock(context.Background(), "report")
	if err != nil {
		fmt.Println(err)
		return
	}
	work := lock.Context()
	fmt.Println(work.Err())

	q.StepClock(c, redlock.DefaultTTL)
	fmt.Println(work.Err(), "because lost:", errors.Is(context.Cause(work), redlock.ErrLost))

	// Output:
	// <nil>
	// context canceled because lost: true
}
