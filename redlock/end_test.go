package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

func contains(text, part string) bool { return strings.Contains(text, part) }

func TestUnlockManyTimesAtOnce(t *testing.T) {
	t.Parallel()
	for _, down := range []int{0, 3} {
		t.Run(fmt.Sprint(down, " nodes down"), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(r *fixture) {
				var events eventRecorder
				u := r.user(redlock.Config{Observer: events.observer()})
				l := r.mustLock(u, "k")
				delayReplies(10*time.Millisecond, r.nodes...)
				for _, n := range r.nodes[:down] {
					n.Faults().Partition(true)
				}
				began := time.Now()
				var all sync.WaitGroup
				for range 50 {
					all.Go(func() {
						err := l.Unlock(r.Context())
						if down == 0 {
							r.wantErr(err)
						} else {
							r.wantErr(err, redlock.ErrNoQuorum)
						}
					})
				}
				all.Wait()
				r.wantTook(began, 0, 500*time.Millisecond)
				for _, n := range r.nodes[:down] {
					n.Faults().Partition(false)
				}
				time.Sleep(3 * time.Second)
				r.wantErr(l.Unlock(r.Context()))
				r.wantErr(l.Unlock(r.Context()))
				r.wantKeys("k", 0)
				if want := "gained k, freed k"; events.String() != want {
					t.Errorf("got events %q, want %q", events.String(), want)
				}
			})
		})
	}
}

// A release without a reply may still have been executed. A second Unlock therefore succeeds if
// another client holds the lock by then.
func TestUnlockAfterAReleaseWithoutAnswer(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{})
		l := r.mustLock(u, "k")
		for _, n := range r.nodes {
			n.Faults().LoseReplies(fakenode.Next(1))
		}
		r.wantErr(l.Unlock(r.Context()), redlock.ErrNoQuorum)
		b := r.user(redlock.Config{})
		r.mustLock(b, "k")
		time.Sleep(time.Second)
		r.wantErr(l.Unlock(r.Context()))
		r.wantKeys("k", 3)
	})
}

// Regression test: the first Unlock reported another holder, but a second Unlock succeeded.
func TestUnlockOfAnotherClientsLockKeepsFailing(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		l := r.mustLock(r.user(redlock.Config{}), "k")
		for _, n := range r.nodes {
			n.Set("k", "ql1:rival/1", time.Minute)
		}
		r.wantErr(l.Unlock(r.Context()), redlock.ErrNotHeld, redlock.ErrHeld)
		r.wantErr(l.Unlock(r.Context()), redlock.ErrNotHeld, redlock.ErrHeld)
		for _, n := range r.nodes {
			n.Delete("k")
		}
		r.wantErr(l.Unlock(r.Context()), redlock.ErrNotHeld, redlock.ErrHeld)
	})
}

// A broken connection makes the client send the release twice. If another client takes the lock in
// between, Unlock must not report ErrNotHeld.
func TestUnlockOverConnectionsThatBreak(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{})
		l := r.mustLock(u, "k")
		for _, n := range r.nodes {
			broken := false
			n.Faults().BreakReplies(func(calls int) int {
				if broken {
					return calls
				}
				broken = true
				return 0
			})
			n.OnExecuted(func(e fakenode.Executed) {
				if e.Script == "release" && e.Reply == "+" {
					n.Set("k", "ql1:rival/1", time.Minute)
				}
			})
		}
		r.wantErr(l.Unlock(r.Context()))
		synctest.Wait()
		if got := r.contents("k"); got != "[ql1:rival/1 ql1:rival/1 ql1:rival/1]" {
			r.Errorf("keys %s, want the other client's", got)
		}
	})
}

func TestUnlockEndsTheLockBeforeTheNodesAnswer(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{})
		l := r.mustLock(u, "k")
		ctx := l.Context()
		delayReplies(100*time.Millisecond, r.nodes...)
		go func() { r.wantErr(l.Unlock(r.Context())) }()
		time.Sleep(10 * time.Millisecond)
		if ctx.Err() == nil || l.Remaining() > 0 {
			t.Error("usable while it is being unlocked")
		}
		r.wantErr(l.Extend(r.Context()), redlock.ErrNotHeld)
		time.Sleep(time.Second)
	})
}

func TestDo(t *testing.T) {
	t.Parallel()
	errWork := errors.New("the work failed")
	t.Run("releases the lock and returns the function's error", func(t *testing.T) {
		t.Parallel()
		for _, want := range []error{nil, errWork} {
			inBubble(t, 3, func(r *fixture) {
				u := r.user(redlock.Config{})
				err := u.Do(r.Context(), "k", func(ctx context.Context, l *redlock.Lock) error {
					r.wantHeld(l)
					synctest.Wait()
					r.wantKeys("k", 3)
					if ctx.Err() != nil || l.Name() != "k" {
						t.Errorf("context %v, name %q", ctx.Err(), l.Name())
					}
					return want
				})
				if err != want {
					t.Errorf("got %v, want exactly %v", err, want)
				}
				synctest.Wait()
				r.wantKeys("k", 0)
			})
		}
	})
	t.Run("its context ends with the caller's", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			err := u.Do(r.withTimeout(time.Second), "k", func(ctx context.Context, l *redlock.Lock) error {
				<-ctx.Done()
				r.wantHeld(l)
				return ctx.Err()
			})
			r.wantErr(err, context.DeadlineExceeded)
			synctest.Wait()
			r.wantKeys("k", 0)
		})
	})
	t.Run("its context ends with the lock", func(t *testing.T) {
		t.Parallel()
		for _, said := range []error{nil, errWork} {
			inBubble(t, 3, func(r *fixture) {
				u := r.user(redlock.Config{})
				err := u.Do(r.Context(), "k", func(ctx context.Context, l *redlock.Lock) error {
					u.cut(true, 0, 1, 2)
					<-ctx.Done()
					r.wantErr(context.Cause(ctx), redlock.ErrLost)
					return said
				})
				r.wantErr(err, redlock.ErrLost)
				if said != nil && !errors.Is(err, said) {
					t.Errorf("got %v, want the function's error as well", err)
				}
			})
		}
	})
	t.Run("a loss that the function missed is still reported", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			r.wantErr(u.Do(r.Context(), "k", func(context.Context, *redlock.Lock) error {
				u.clock.stepWall(time.Hour)
				return nil
			}), redlock.ErrLost)
		})
	})
	t.Run("closed meanwhile", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			r.wantErr(u.Do(r.Context(), "k", func(context.Context, *redlock.Lock) error {
				return u.Close()
			}), redlock.ErrClosed)
		})
	})
	t.Run("released by the function itself", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			r.wantErr(u.Do(r.Context(), "k", func(ctx context.Context, l *redlock.Lock) error {
				return l.Unlock(ctx)
			}))
		})
	})
	t.Run("a panic releases the lock and propagates", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			func() {
				defer func() {
					if p := recover(); p != "test panic" {
						t.Errorf("recovered %v", p)
					}
				}()
				_ = u.Do(r.Context(), "k", func(context.Context, *redlock.Lock) error { panic("test panic") })
			}()
			synctest.Wait()
			r.wantKeys("k", 0)
		})
	})
	t.Run("an unconfirmed unlock is logged", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			var logs logBuffer
			u := r.user(redlock.Config{Logger: logs.logger()})
			r.wantErr(u.Do(r.Context(), "k", func(context.Context, *redlock.Lock) error {
				u.cut(true, 0, 1)
				return nil
			}))
			if !contains(logs.String(), "unlock not confirmed; retrying in the background") {
				t.Errorf("got log %q", logs.String())
			}
			u.cut(false, 0, 1)
			time.Sleep(2 * time.Second)
			r.wantKeys("k", 0)
		})
	})
}

func TestClose(t *testing.T) {
	t.Parallel()
	t.Run("releases and ends held locks", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			var locks []*redlock.Lock
			for i := range 100 {
				locks = append(locks, r.mustLock(u, fmt.Sprint("k", i)))
			}
			r.wantErr(u.Close())
			for _, l := range locks {
				r.wantErr(context.Cause(l.Context()), redlock.ErrClosed)
				r.wantErr(l.Unlock(r.Context()), redlock.ErrClosed)
				r.wantKeys(l.Name(), 0)
			}
		})
	})
	t.Run("repeated and concurrent", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			r.mustLock(u, "k")
			delayReplies(100*time.Millisecond, r.nodes...)
			var all sync.WaitGroup
			for range 10 {
				all.Go(func() {
					began := time.Now()
					r.wantErr(u.Close())
					r.wantTook(began, 100*time.Millisecond, 250*time.Millisecond)
				})
			}
			all.Wait()
			r.wantErr(u.Close())
			r.wantKeys("k", 0)
		})
	})
	t.Run("while locks are freed and taken", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			var all sync.WaitGroup
			for i := range 200 {
				l := r.mustLock(u, fmt.Sprint("k", i))
				all.Go(func() {
					if err := l.Unlock(r.Context()); err != nil {
						r.wantErr(err, redlock.ErrClosed)
					}
				})
				all.Go(func() {
					if _, err := u.TryLock(r.Context(), fmt.Sprint("new", i)); err != nil {
						r.wantErr(err, redlock.ErrClosed)
					}
				})
			}
			began := time.Now()
			r.wantErr(u.Close())
			r.wantTook(began, 0, 10*time.Millisecond)
			all.Wait()
			for i := range 200 {
				r.wantKeys(fmt.Sprint("k", i), 0)
				r.wantKeys(fmt.Sprint("new", i), 0)
			}
		})
	})
	t.Run("bounded when nodes hang", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			r.mustLock(u, "k")
			for _, n := range r.nodes[:2] {
				n.Pause()
			}
			began := time.Now()
			if err := u.Close(); !errors.Is(err, redlock.ErrNoQuorum) {
				t.Errorf("got %v, want ErrNoQuorum", err)
			}
			r.wantTook(began, 0, time.Second)
		})
	})
	t.Run("later calls return ErrClosed", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			r.wantErr(u.Close())
			_, tryErr := u.TryLock(r.Context(), "k")
			_, lockErr := u.Lock(r.Context(), "k")
			doErr := u.Do(r.Context(), "k", func(context.Context, *redlock.Lock) error { return nil })
			for _, err := range []error{tryErr, lockErr, doErr, u.Admit(r.Context())} {
				r.wantErr(err, redlock.ErrClosed)
			}
		})
	})
}

// This test checks the calls to an Observer over the life of a lock, and that nil callbacks are
// allowed.
func TestObserver(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		var events eventRecorder
		u := r.user(redlock.Config{Observer: events.observer()})
		empty := r.user(redlock.Config{Observer: &redlock.Observer{}})
		l := r.mustLock(u, "k")
		r.wantErr(r.tryLock(empty, "k"), redlock.ErrHeld)
		r.wantErr(l.Extend(r.Context()))
		r.wantErr(l.Unlock(r.Context()))
		l2 := r.mustLock(u, "k2")
		r.nodes[0].Faults().Down(true)
		time.Sleep(20 * time.Second)
		r.nodes[0].Faults().Down(false)
		time.Sleep(time.Second)
		for _, n := range r.nodes {
			n.Delete("k2")
		}
		<-l2.Lost()
		synctest.Wait()
		if want := "gained k, freed k, gained k2, lost k2"; events.String() != want {
			t.Errorf("got events %q, want %q", events.String(), want)
		}
		events.mu.Lock()
		defer events.mu.Unlock()
		if len(events.nodes) != 2 || events.nodes[0].Err == nil || events.nodes[1].Err != nil ||
			events.nodes[0].Node != "node0:6379" {
			t.Errorf("got node changes %v, want node0 to fail and recover", events.nodes)
		}
		ops := map[string]int{}
		for _, x := range events.roundLog {
			ops[x.Op]++
			if x.Nodes != 3 || x.Err == nil && x.Votes < 2 {
				t.Errorf("unexpected round %+v", x)
			}
		}
		if ops["lock"] != 2 || ops["unlock"] != 1 || ops["extend"] < 6 {
			t.Errorf("got round counts %v", ops)
		}
	})
}

func TestCloseReportsReleasedLocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var freed []string
		q := redlocktest.Start(t, 3)
		c, err := q.Client(redlock.Config{Observer: &redlock.Observer{
			Freed: func(e redlock.Event) {
				mu.Lock()
				defer mu.Unlock()
				freed = append(freed, e.Name)
			}}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.TryLock(t.Context(), "held"); err != nil {
			t.Fatal(err)
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		defer mu.Unlock()
		if len(freed) != 1 || freed[0] != "held" {
			t.Errorf("Freed was called for %q, want the lock that Close released", freed)
		}
	})
}
