package goredis_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/redlock"
)

// The rules that spare a slow server must not make a client wait for a dead connection.

// A mishap replaces the reply to one command that contains word. The server then stalls.
type mishap struct {
	word, reply string
	stall       time.Duration
}

// A flappingLink is a server whose mishaps happen one after another.
type flappingLink struct {
	oneThread

	plannedMu sync.Mutex
	planned   []mishap
}

// newFlappingLink returns a server that fails the test if a planned mishap never happens.
func newFlappingLink(t *testing.T, roundTrip time.Duration) *flappingLink {
	link := &flappingLink{roundTrip: roundTrip}
	link.fault = link.nextFault
	t.Cleanup(func() {
		time.Sleep(2 * time.Minute) // let the goroutines of go-redis exit
		link.plannedMu.Lock()
		defer link.plannedMu.Unlock()
		if len(link.planned) > 0 {
			t.Errorf("these mishaps never happened: %v", link.planned)
		}
	})
	return link
}

func (l *flappingLink) plan(mishaps ...mishap) {
	l.plannedMu.Lock()
	defer l.plannedMu.Unlock()
	l.planned = append(l.planned, mishaps...)
}

func (l *flappingLink) nextFault(words []string) string {
	l.plannedMu.Lock()
	defer l.plannedMu.Unlock()
	if len(l.planned) == 0 || !slices.Contains(words, l.planned[0].word) {
		return ""
	}
	next := l.planned[0]
	l.planned = l.planned[1:]
	l.work(next.stall)
	return next.reply
}

// A renewal is lost, so the breaker opens. The node answers a probe, at once or after a stall, and
// the handshake is lost too. That handshake times out only after the lock has expired.
func TestASilentHandshakeCostsNoHeldLock(t *testing.T) {
	t.Parallel()
	for _, roundTrip := range []time.Duration{time.Millisecond, 70 * time.Millisecond} {
		for stall := 2 * time.Second; stall <= 4500*time.Millisecond; stall += time.Second / 2 {
			synctest.Test(t, func(t *testing.T) {
				link := newFlappingLink(t, roundTrip)
				c := stormClient(t, &link.oneThread)
				defer c.Close()
				l, err := c.TryLock(t.Context(), "long")
				if err != nil {
					t.Fatal(err)
				}
				link.plan(mishap{word: script.Extend.SHA, reply: fallSilent, stall: stall},
					mishap{word: "config", reply: fallSilent})
				time.Sleep(2 * redlock.DefaultTTL)
				if err := context.Cause(l.Context()); err != nil {
					t.Errorf("%v away, stall of %v: %v, want the lock held", roundTrip, stall, err)
				}
			})
		}
	}
}

// The client's only connection took a second to make, and later dies in the middle of a call.
func TestACallDoesNotWaitBehindADeadConnectionAfterASlowDial(t *testing.T) {
	t.Parallel()
	for _, pause := range []time.Duration{1100 * time.Millisecond, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			link := newFlappingLink(t, time.Millisecond)
			node := pooledNode(t, &link.oneThread)
			defer node.Close()
			call := func() error {
				ctx, cancel := context.WithTimeout(t.Context(), redlock.DefaultTTL/4)
				defer cancel()
				_, err := node.Describe(ctx)
				return err
			}
			link.plan(mishap{word: "info", reply: hangUp, stall: time.Second})
			_ = call() // fails
			if err := call(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(pause)
			link.plan(mishap{word: "info", reply: fallSilent})
			go call()
			time.Sleep(10 * time.Millisecond)
			began := time.Now()
			err := call()
			if took := time.Since(began); err != nil || took > 10*time.Millisecond {
				t.Errorf("%v after the dial: got %v in %v, want a reply in 10ms", pause, err, took)
			}
		})
	}
}
