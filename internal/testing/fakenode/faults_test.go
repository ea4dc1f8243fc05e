package fakenode_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestRequestAndReplyDelaysAdd(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().DelayRequests(fakenode.Fixed(30 * time.Millisecond))
		f.Faults().DelayReplies(fakenode.Fixed(12 * time.Millisecond))
		f.wantReplies("+", 42*time.Millisecond, acquire(mine))
		f.Faults().DelayRequests(nil)
		f.wantReplies("=", 12*time.Millisecond, acquire(mine))
		f.Faults().Clear()
		f.wantReplies("=", 0, acquire(mine))
	})
}

func TestProcessingTimeQueuesCommands(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().ProcessingTime(10 * time.Millisecond)
		f.wantReplies("+-", 20*time.Millisecond, acquire(mine), acquire(theirs))
		f.Faults().ProcessingTime(1500 * time.Millisecond)
		f.wantNoReply(release(mine)) // executed, but the node is busy for another half second
		f.Faults().ProcessingTime(10 * time.Millisecond)
		f.wantReplies("+", 510*time.Millisecond, acquire(theirs))
		f.Faults().Clear()
		f.wantReplies("-", 0, acquire(mine))
	})
}

func TestLinkFaultsAddToNodeFaults(t *testing.T) {
	inBubble(t, func(f *fixture) {
		link := f.Link()
		f.Faults().DelayRequests(fakenode.Fixed(time.Millisecond))
		link.Faults().DelayRequests(fakenode.Fixed(2 * time.Millisecond))
		start := time.Now()
		if got, err := f.send(link, acquire(mine)); got != "+" || err != nil {
			f.Errorf(`got %q, %v, want "+" and no error`, got, err)
		}
		if took := time.Since(start); took != 3*time.Millisecond {
			f.Errorf("took %v, want 3 ms", took)
		}
		f.wantReplies("=", time.Millisecond, acquire(mine))
		link.Faults().LoseReplies(fakenode.Always)
		if _, err := f.send(link, acquire(mine)); !errors.Is(err, context.DeadlineExceeded) {
			f.Errorf("got %v, want no answer", err)
		}
		f.wantReplies("=", time.Millisecond, acquire(mine))
	})
}

func TestRequestExecutesAfterSenderGivesUp(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().DelayRequests(fakenode.Fixed(3 * time.Second))
		f.wantNoReply(acquire(mine))
		synctest.Sleep(2*time.Second - 1)
		f.wantHolder("")
		synctest.Sleep(1)
		f.wantHolder(mine)
		if left := f.TTL(keys.Lock); left != ttl {
			f.Errorf("TTL: got %v, want %v, counted from the arrival", left, ttl)
		}
	})
}

func TestLostRequestIsNotExecuted(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().LoseRequests(fakenode.Next(1))
		f.wantNoReply(acquire(mine))
		synctest.Sleep(time.Hour)
		f.wantHolder("")
		f.wantReplies("+", 0, acquire(theirs))
	})
}

func TestRequestWithLostReplyIsExecuted(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().LoseReplies(fakenode.Next(1))
		f.wantNoReply(acquire(mine))
		f.wantHolder(mine)
		f.wantReplies("=", 0, acquire(mine))
	})
}

func TestDuplicateIsExecutedOnce(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().Repeat(fakenode.Repeats(1, 1, time.Second, time.Second))
		f.wantReplies("+", 0, acquire(mine))
		f.Faults().Repeat(nil)
		f.wantReplies("+", 0, release(mine))
		f.wantHolder("")
		synctest.Sleep(time.Second)
		f.wantHolder(mine) // the late duplicate took the lock again
		synctest.Sleep(time.Hour)
		if n := f.Count("acquire"); n != 2 {
			f.Errorf("acquires seen: got %d, want 2", n)
		}
	})
}

func TestDuplicateReplacesLostReply(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().Repeat(fakenode.Repeats(1, 1, 20*time.Millisecond, 20*time.Millisecond))
		f.Faults().LoseReplies(fakenode.Next(1))
		f.wantReplies("=", 20*time.Millisecond, acquire(mine))
	})
}

func TestDuplicateMayReplyFirst(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().Repeat(fakenode.Repeats(1, 1, 20*time.Millisecond, 20*time.Millisecond))
		late := 100 * time.Millisecond
		f.Faults().DelayReplies(func() time.Duration {
			defer func() { late = 10 * time.Millisecond }()
			return late
		})
		f.wantReplies("=", 30*time.Millisecond, acquire(mine))
	})
}

func TestBrokenBatchKeepsFirstReplies(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().BreakReplies(func(calls int) int { return calls - 1 })
		got, err := f.send(f.Node, acquire(mine), acquire(theirs), extend(mine))
		if err == nil || got != "+-" {
			f.Errorf("got %q, %v; want the first two replies and an error", got, err)
		}
		f.Faults().BreakReplies(nil)
		f.wantReplies("=", 0, acquire(mine))
	})
}

func TestDownNodeFailsAtOnce(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().Down(true)
		f.wantError(f.Node, acquire(mine))
		f.Faults().Down(false)
		f.wantReplies("+", 0, acquire(mine))
	})
}

func TestRequestInFlightFailsIfNodeGoesDown(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().DelayRequests(fakenode.Fixed(30 * time.Millisecond))
		time.AfterFunc(10*time.Millisecond, func() { f.Faults().Down(true) })
		start := time.Now()
		_, err := f.send(f.Node, acquire(mine))
		if err == nil || errors.Is(err, context.DeadlineExceeded) {
			f.Errorf("got %v, want a connection error", err)
		}
		if took := time.Since(start); took != 30*time.Millisecond {
			f.Errorf("took %v, want 30 ms", took)
		}
		f.wantHolder("")
	})
}

func TestOneLinkCanBeDown(t *testing.T) {
	inBubble(t, func(f *fixture) {
		link := f.Link()
		link.Faults().Down(true)
		f.wantError(link, acquire(mine))
		f.wantReplies("+", 0, acquire(mine))
	})
}

func TestDeadlinesCanBeIgnored(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().IgnoreDeadlines(3 * time.Second)
		f.Faults().DelayReplies(fakenode.Fixed(2 * time.Second))
		f.wantReplies("+", 2*time.Second, acquire(mine))
		f.Faults().LoseReplies(fakenode.Always)
		start := time.Now()
		_, err := f.send(f.Node, acquire(mine))
		var timeout interface{ Timeout() bool }
		if !errors.As(err, &timeout) || !timeout.Timeout() ||
			errors.Is(err, context.DeadlineExceeded) {
			f.Errorf("got %v, want the client's own timeout", err)
		}
		if took := time.Since(start); took != 3*time.Second {
			f.Errorf("took %v, want 3 s", took)
		}
	})
}

func TestCloseUnblocksOnlyItsLink(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().DelayRequests(fakenode.Fixed(100 * time.Millisecond))
		link := f.Link()
		time.AfterFunc(10*time.Millisecond, func() { _ = link.Close() })
		if _, err := f.send(link, acquire(mine)); err == nil ||
			errors.Is(err, context.DeadlineExceeded) {
			f.Errorf("got %v, want the error of a closed client", err)
		}
		f.wantError(link, acquire(mine))
		synctest.Sleep(time.Second)
		f.wantHolder(mine) // the request was already in flight
		f.wantReplies("=", 100*time.Millisecond, acquire(mine))
		_ = f.Close()
		f.wantError(f.Node, acquire(mine))
		f.wantHolder(mine)
	})
}

func TestRandomFaultsAreReproducible(t *testing.T) {
	t.Parallel()
	one, other := fakenode.Chance(7, 0.3), fakenode.Chance(7, 0.3)
	jitter := fakenode.Jitter(7, time.Millisecond, 2*time.Millisecond)
	hits := 0
	for range 1000 {
		a, f := one(), other()
		if a != f {
			t.Fatal("one seed gave two results")
		}
		if a {
			hits++
		}
		if d := jitter(); d < time.Millisecond || d >= 2*time.Millisecond {
			t.Fatalf("jitter: got %v", d)
		}
	}
	if hits < 200 || hits > 400 {
		t.Errorf("a chance of 0.3: got %d of 1000", hits)
	}
}
