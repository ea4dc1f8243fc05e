package servertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests of the direct path: a lone caller of the only node sends its own requests.

// directFrame is on the stack of a caller that sends its own request.
const directFrame = "sendDirectly"

// lone returns a client whose next request is sent by its caller. The node must not be reported as
// failing, unless cfg has its own callback for that.
func (f *realFixture) lone(cfg redlock.Config) *redlock.Client {
	f.Helper()
	if cfg.Observer == nil {
		cfg.Observer = &redlock.Observer{Node: func(c redlock.NodeChange) {
			if f.Context().Err() == nil {
				f.Errorf("the circuit breaker opened: %v", c.Err)
			}
		}}
	}
	var direct atomic.Bool
	cfg.Observer.Freed = func(e redlock.Event) {
		if e.Name == "warm up" {
			direct.Store(strings.Contains(string(debug.Stack()), directFrame))
		}
	}
	c := f.admitted(cfg)
	waitUntil(f.T, "the caller sends its own request", func() bool {
		f.mustUnlock(f.mustLock(c, "warm up"))
		return direct.Load()
	})
	return c
}

// labelGoroutines marks the test's goroutine and all that it starts from now on. The result returns
// those of their stacks that contain all the frames.
func (f *realFixture) labelGoroutines() func(frames ...string) []string {
	pprof.SetGoroutineLabels(pprof.WithLabels(f.Context(), pprof.Labels("test", f.Name())))
	return func(frames ...string) (found []string) {
		var profile strings.Builder
		f.must(pprof.Lookup("goroutine").WriteTo(&profile, 1))
		for stack := range strings.SplitSeq(profile.String(), "\n\n") {
			matches := strings.Contains(stack, fmt.Sprintf("%q:%q", "test", f.Name()))
			for _, frame := range frames {
				matches = matches && strings.Contains(stack, frame)
			}
			if matches {
				found = append(found, stack)
			}
		}
		return found
	}
}

// An expiringContext reaches its deadline when the test says so.
type expiringContext struct{ context.Context }

func (c expiringContext) Err() error {
	if c.Context.Err() != nil {
		return context.DeadlineExceeded
	}
	return nil
}

// The node is frozen until the call has returned, and NodeTimeout is longer than the test waits.
func TestRealADirectCallEndsAtOnceOnAFrozenNode(t *testing.T) {
	t.Parallel()
	for _, want := range []error{context.Canceled, context.DeadlineExceeded, redlock.ErrClosed} {
		t.Run(want.Error(), func(t *testing.T) {
			t.Parallel()
			f := onRealNodes(t, 1)
			stacks := f.labelGoroutines()
			c := f.lone(redlock.Config{TTL: 10 * time.Minute})
			other := f.mustLock(c, "other")
			f.must(f.servers[0].Freeze())
			ctx, end := context.WithCancel(t.Context())
			defer end()
			closed := make(chan error, 1)
			closeClient := sync.OnceFunc(func() { go func() { closed <- c.Close() }() })
			switch want {
			case context.DeadlineExceeded:
				ctx = expiringContext{ctx}
			case redlock.ErrClosed:
				end = closeClient
			}
			var result atomic.Pointer[error]
			go func() {
				_, err := c.TryLock(ctx, "k")
				result.Store(&err)
			}()
			waitUntil(t, "the caller waits for its reply",
				func() bool { return len(stacks(directFrame, "poll.(*FD).Read")) == 1 })
			end()
			waitUntil(t, "the call returns", func() bool { return result.Load() != nil })
			if err := *result.Load(); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			f.must(f.servers[0].Thaw())
			if want != redlock.ErrClosed {
				f.must(other.Extend(t.Context()))
				f.mustUnlock(f.mustLock(c, "next")) // no quarantine
				f.mustUnlock(f.lockWithin(0, c, "k"))
			}
			closeClient()
			f.must(<-closed)
			waitUntil(t, "only the test's connection is left", func() bool {
				return strings.Contains(fmt.Sprint(f.do(upTo(1), "INFO", "clients")),
					"connected_clients:1\r")
			})
			waitUntil(t, "no goroutine is left", func() bool {
				return len(stacks("/quorum/"))+len(stacks("/redisnode."))+len(stacks("go-redis")) == 0
			})
			if left := f.keys("k")[0] + f.keys("other")[0]; left != "" {
				t.Errorf("the key of %q is left", left)
			}
		})
	}
}

// Redis keeps its connections logged in when it gets a password, but the client can make no more.
func TestRealCanceledCallsAfterANewPasswordCostNoLock(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	var log fixture.LogBuffer
	c := f.lone(redlock.Config{TTL: 10 * time.Minute, Logger: log.Logger()})
	held := f.mustLock(c, "held")
	f.do(upTo(1), "CONFIG", "SET", "requirepass", "new")
	waitUntil(t, "the log warns", func() bool {
		f.must(f.servers[0].Freeze())
		for i := range 10 {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
			if i%2 == 0 {
				_, _ = c.TryLock(ctx, fmt.Sprint(rand.Int()))
			} else {
				c.Nodes(ctx)
			}
			cancel()
		}
		f.must(f.servers[0].Thaw(), held.Extend(t.Context()))
		return strings.Contains(log.String(), "new connections fail (NOAUTH")
	})
	f.mustUnlock(f.mustLock(c, "next"))
	f.mustUnlock(held)
}

// A short TTL gives the request an earlier deadline than NodeTimeout.
func TestRealADirectCallEndsAtItsOwnDeadline(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	c := f.lone(redlock.Config{TTL: 10 * time.Minute})
	f.must(f.servers[0].Freeze())
	began := time.Now()
	_, err := c.TryLock(t.Context(), "k", redlock.WithTTL(400*time.Millisecond))
	if took := time.Since(began); !errors.Is(err, redlock.ErrNoQuorum) || took > time.Minute {
		t.Errorf("got %v after %v, want ErrNoQuorum long before NodeTimeout", err, took)
	}
	f.must(f.servers[0].Thaw())
	f.mustUnlock(f.lockWithin(0, c, "k"))
}

func TestRealADirectUnlockEndsAtTheNodeTimeout(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	c := f.lone(redlock.Config{NodeTimeout: time.Second, ConnectTimeout: time.Hour,
		Observer: &redlock.Observer{}})
	l := f.mustLock(c, "k")
	f.must(f.servers[0].Freeze())
	fixture.WantErr(t, l.Unlock(t.Context()), redlock.ErrNoQuorum)
	f.must(f.servers[0].Thaw())
	f.mustUnlock(l)
}

// No connection breaks, so only the INFO behind the acquire shows that the lock was lost.
func TestRealADirectCallGetsNoVoteAfterAFailBack(t *testing.T) {
	t.Parallel()
	f, interim := onRealNodes(t, 1), redisproc.ForTest(t, 1)[0]
	holder, c := f.lone(redlock.Config{}), f.lone(redlock.Config{})
	f.mustLock(holder, "k")
	record := f.do(upTo(1), "DUMP", "ql:node")
	_, err := interim.Do(t.Context(), "RESTORE", "ql:node", 0, record)
	f.must(err, f.servers[0].ReplicaOf(interim), f.servers[0].ReplicaOf(nil))
	f.wantRefusal(c, "k", redlock.ErrNoQuorum)
}

func TestRealAClientWorksAfterAPanicInADirectUnlock(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	c := f.lone(redlock.Config{Observer: &redlock.Observer{Round: func(r redlock.Round) {
		if r.Op == "unlock" && r.Name == "panic" {
			panic("in a callback")
		}
	}}})
	l := f.mustLock(c, "panic")
	func() {
		defer func() { _ = recover() }()
		_ = l.Unlock(t.Context())
		t.Error("Unlock returned, want the panic")
	}()
	var unlocked atomic.Bool
	go func() { unlocked.Store(l.Unlock(t.Context()) == nil) }() // as Do does while it unwinds
	waitUntil(t, "a second Unlock succeeds", unlocked.Load)
	_, err := c.TryLock(t.Context(), "k")
	f.must(err)
}

func TestRealCancellationsAtRandomHurtNoOtherLock(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	var holders atomic.Int64
	var token atomic.Uint64
	var callers sync.WaitGroup
	clients := []*redlock.Client{f.lone(redlock.Config{}), f.lone(redlock.Config{})}
	held := f.mustLock(clients[0], "held")
	for _, c := range clients {
		callers.Go(func() {
			for range long.Size(1000, 200) {
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(rand.N(500*time.Microsecond)+1, cancel)
				l, err := c.TryLock(ctx, "k")
				if err == nil {
					if holders.Add(1) != 1 || token.Swap(l.Token()) >= l.Token() {
						t.Error("two holders, or a token that did not grow")
					}
					holders.Add(-1)
					err = l.Unlock(ctx)
				} else if errors.Is(err, context.Canceled) || errors.Is(err, redlock.ErrHeld) {
					err = nil
				}
				// The extend also waits for the node, so that the next call is alone again.
				if err = errors.Join(err, held.Extend(t.Context())); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
	f.mustUnlock(f.lockWithin(0, clients[0], "k")) // sooner than the TTL
}
