package redlock_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// A holdFunc calls fn while it holds the lock "k".
type holdFunc func(ctx context.Context, u *user, fn func(context.Context) error) error

func withoutLock[L any](fn func(context.Context) error) func(context.Context, L) error {
	return func(ctx context.Context, _ L) error { return fn(ctx) }
}

var waysToHold = map[string]holdFunc{
	"Do": func(ctx context.Context, u *user, fn func(context.Context) error) error {
		return u.Do(ctx, "k", withoutLock[*redlock.Lock](fn))
	},
	"DoAll": func(ctx context.Context, u *user, fn func(context.Context) error) error {
		return u.DoAll(ctx, []string{"j", "k"}, withoutLock[[]*redlock.Lock](fn))
	},
	"DoAny": func(ctx context.Context, u *user, fn func(context.Context) error) error {
		return u.DoAny(ctx, []string{"k"}, withoutLock[*redlock.Lock](fn))
	},
	"Lock": func(ctx context.Context, u *user, fn func(context.Context) error) error {
		l, err := u.Lock(ctx, "k")
		if err != nil {
			return err
		}
		defer l.Unlock(ctx)
		return fn(l.Context())
	},
}

func TestANestedCallFailsAtOnce(t *testing.T) {
	t.Parallel()
	for outerName, outer := range waysToHold {
		for innerName, inner := range waysToHold {
			t.Run(innerName+" in "+outerName, func(t *testing.T) {
				inBubble(t, 1, func(f *fixture) {
					u := f.user(redlock.Config{})
					defer time.AfterFunc(time.Second, func() { u.Close() }).Stop()
					nested := func(ctx context.Context) error { return inner(ctx, u, context.Cause) }
					f.wantErr(outer(f.Context(), u, nested), redlock.ErrInvalid)
					f.wantErr(outer(f.Context(), u, func(ctx context.Context) error {
						return u.Do(ctx, "between", withoutLock[*redlock.Lock](nested))
					}), redlock.ErrInvalid)
					f.wantErr(outer(f.Context(), u, func(ctx context.Context) error {
						ctx, cancel := context.WithTimeout(ctx, time.Hour)
						defer cancel()
						ctx, fail := context.WithCancelCause(ctx) // as errgroup does
						defer fail(nil)
						return nested(context.WithValue(ctx, u, "a value"))
					}), redlock.ErrInvalid)
				})
			})
		}
	}
}

// A detachedContext is a program's own version of context.WithoutCancel.
type detachedContext struct {
	context.Context
	done chan struct{}
}

func (c detachedContext) Done() <-chan struct{} { return c.done }
func (detachedContext) Err() error              { return nil }

func TestADetachedCallWaitsAndWarnsOnce(t *testing.T) {
	t.Parallel()
	for _, detach := range []func(context.Context) context.Context{
		context.WithoutCancel,
		func(c context.Context) context.Context { return detachedContext{c, make(chan struct{})} },
	} {
		inBubble(t, 1, func(f *fixture) {
			var logs logBuffer
			u, inner := f.user(redlock.Config{Logger: logs.logger()}), make(chan error)
			f.wantErr(u.Do(f.Context(), "k", func(ctx context.Context, _ *redlock.Lock) error {
				ctx, cancel := context.WithTimeout(detach(ctx), time.Hour)
				f.Cleanup(cancel)
				go func() { inner <- u.Do(ctx, "k", workFor(0)) }()
				time.Sleep(30 * time.Second)
				return nil
			}))
			f.wantErr(<-inner)
			if strings.Count(logs.String(), `deadlock" name=k`) != 1 {
				f.Errorf("logged %q, want one warning", &logs)
			}
		})
	}
}

func TestANestedCallWithAnUnrelatedContextWarnsOnce(t *testing.T) {
	t.Parallel()
	for name, hold := range waysToHold {
		for ahead := range 2 {
			inBubble(t, 1, func(f *fixture) {
				var logs logBuffer
				u := f.user(redlock.Config{Logger: logs.logger(), TTL: time.Minute})
				ctx := f.withTimeout(8 * time.Minute)
				f.wantErr(hold(f.Context(), u, func(context.Context) error {
					for range ahead {
						go u.Lock(ctx, "k")
					}
					time.Sleep(time.Second)
					return u.Do(ctx, "k", workFor(0))
				}), redlock.ErrHeld, context.DeadlineExceeded)
				if strings.Count(logs.String(), `deadlock" name=k`) != 1 {
					f.Errorf("%s, %d calls ahead: logged %q, want one warning", name, ahead, &logs)
				}
			})
		}
	}
}

func TestDeadlocksThatBeginTogetherAreAllNamed(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		var logs logBuffer
		u := f.user(redlock.Config{Logger: logs.logger()})
		for _, name := range []string{"a", "b"} {
			go u.Lock(context.WithoutCancel(f.mustLock(u, name).Context()), name)
		}
		time.Sleep(3 * time.Minute)
		if got := logs.String(); !strings.Contains(got, "name=a") || !strings.Contains(got, "name=b") {
			f.Errorf("logged %q, want a warning for each lock", got)
		}
	})
}

func TestAnUnwatchedLockIsReportedAfterAnHour(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		var logs logBuffer
		u := f.user(redlock.Config{Logger: logs.logger(), TTL: time.Minute})
		forgotten, _ := u.Lock(context.Background(), "forgotten")
		leader, _ := u.Lock(context.Background(), "leader")
		f.wantErr(u.Do(leader.Context(), "work", workFor(62*time.Minute)))
		f.wantHeld(forgotten)
		if got := logs.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "name=forgotten") {
			f.Errorf("logged %q, want one warning, for the forgotten lock", got)
		}
	})
}

func TestAForgottenLockIsReportedOnceAndStaysHeld(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		var logs logBuffer
		u := f.user(redlock.Config{Logger: logs.logger()})
		request, end := context.WithCancel(f.Context())
		a, _ := u.TryLock(request, "a")
		f.wantHeld(a)
		b, _ := u.Lock(f.withTimeout(time.Second), "b")
		c, _ := u.LockAny(request, []string{"c"})
		end()
		time.Sleep(11 * time.Minute)
		for _, l := range []*redlock.Lock{a, b, c} {
			f.wantHeld(l)
			if strings.Count(logs.String(), "name="+l.Name()) != 1 {
				f.Errorf("logged %q, want one warning for %v", &logs, l)
			}
		}
	})
}

func TestHealthyLongHoldsAndWaitsLogNoWarning(t *testing.T) {
	t.Parallel()
	const long = 6 * time.Minute
	for name, hold := range waysToHold {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 1, func(f *fixture) {
				var logs logBuffer
				cfg := redlock.Config{Logger: logs.logger(), TTL: time.Minute}
				u, standby := f.user(cfg), f.user(cfg) // with the same identity
				_, err := u.LockAny(f.Context(), []string{"for the whole process"})
				f.wantErr(err)
				_, err = u.Lock(f.withTimeout(time.Second), "limited", redlock.WithMaxHold(time.Hour))
				f.wantErr(err)
				var all sync.WaitGroup
				for range 7 {
					all.Go(func() { f.wantErr(u.Do(f.Context(), "hot", workFor(time.Minute))) })
				}
				for range 2 {
					all.Go(func() { f.wantErr(u.Do(f.Context(), "slow", workFor(long))) })
				}
				f.wantErr(hold(f.withTimeout(time.Second), u, func(context.Context) error {
					all.Go(func() { f.wantErr(standby.Do(f.Context(), "k", workFor(0))) })
					time.Sleep(long)
					return nil
				}))
				all.Wait()
				if logs.String() != "" {
					f.Errorf("logged %q, want nothing", &logs)
				}
			})
		})
	}
}
