package redlock_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// A holdFunc calls fn while it holds the lock "k".
type holdFunc func(ctx context.Context, u *fixture.User, fn func(context.Context) error) error

func withoutLock[L any](fn func(context.Context) error) func(context.Context, L) error {
	return func(ctx context.Context, _ L) error { return fn(ctx) }
}

var waysToHold = map[string]holdFunc{
	"Do": func(ctx context.Context, u *fixture.User, fn func(context.Context) error) error {
		return u.Do(ctx, "k", withoutLock[*redlock.Lock](fn))
	},
	"DoAll": func(ctx context.Context, u *fixture.User, fn func(context.Context) error) error {
		return u.DoAll(ctx, []string{"j", "k"}, withoutLock[[]*redlock.Lock](fn))
	},
	"DoAny": func(ctx context.Context, u *fixture.User, fn func(context.Context) error) error {
		return u.DoAny(ctx, []string{"k"}, withoutLock[*redlock.Lock](fn))
	},
	"Lock": func(ctx context.Context, u *fixture.User, fn func(context.Context) error) error {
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
				fixture.InBubble(t, 1, func(f *fixture.Fake) {
					u := f.User(redlock.Config{})
					defer time.AfterFunc(time.Second, func() { u.Close() }).Stop()
					nested := func(ctx context.Context) error { return inner(ctx, u, context.Cause) }
					f.WantErr(outer(f.Context(), u, nested), redlock.ErrInvalid)
					f.WantErr(outer(f.Context(), u, func(ctx context.Context) error {
						return u.Do(ctx, "between", withoutLock[*redlock.Lock](nested))
					}), redlock.ErrInvalid)
					f.WantErr(outer(f.Context(), u, func(ctx context.Context) error {
						ctx, cancel := context.WithTimeout(ctx, time.Hour)
						defer cancel()
						ctx, fail := context.WithCancelCause(ctx) // as errgroup does
						defer fail(nil)
						return nested(context.WithValue(ctx, u, "a value"))
					}), redlock.ErrInvalid)
					f.WantErr(outer(f.Context(), u, func(ctx context.Context) error {
						ctx, cancel := context.WithCancel(ctx)
						defer cancel()
						return nested(clock.WithCheck(ctx, func() {})) // as Elector.Term does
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
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			var logs fixture.LogBuffer
			u := f.User(redlock.Config{Logger: logs.Logger(), TTL: time.Minute})
			inner := make(chan error)
			f.WantErr(u.Do(f.Context(), "k", func(ctx context.Context, _ *redlock.Lock) error {
				ctx, cancel := context.WithTimeout(detach(ctx), time.Hour)
				f.Cleanup(cancel)
				go func() { inner <- u.Do(ctx, "k", fixture.WorkFor(0)) }()
				time.Sleep(8 * time.Minute)
				return nil
			}))
			f.WantErr(<-inner)
			if strings.Count(logs.String(), `for itself" name=k`) != 1 {
				f.Errorf("logged %q, want one warning", &logs)
			}
		})
	}
}

func TestANestedCallWithAnUnrelatedContextWarnsOnce(t *testing.T) {
	t.Parallel()
	for name, hold := range waysToHold {
		for ahead := range 2 {
			fixture.InBubble(t, 1, func(f *fixture.Fake) {
				var logs fixture.LogBuffer
				u := f.User(redlock.Config{Logger: logs.Logger(), TTL: time.Minute})
				ctx := f.WithTimeout(8 * time.Minute)
				f.WantErr(hold(f.Context(), u, func(context.Context) error {
					for range ahead {
						go u.Lock(ctx, "k")
					}
					time.Sleep(time.Second)
					return u.Do(ctx, "k", fixture.WorkFor(0))
				}), redlock.ErrHeld, context.DeadlineExceeded)
				if strings.Count(logs.String(), `for itself" name=k`) != 1 {
					f.Errorf("%s, %d calls ahead: logged %q, want one warning", name, ahead, &logs)
				}
			})
		}
	}
}

func TestDeadlocksThatBeginTogetherAreAllNamed(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		var logs fixture.LogBuffer
		u := f.User(redlock.Config{Logger: logs.Logger(), TTL: time.Minute})
		for _, name := range []string{"a", "b"} {
			go u.Lock(context.WithoutCancel(f.MustLock(u, name).Context()), name)
		}
		time.Sleep(8 * time.Minute)
		if got := logs.String(); !strings.Contains(got, "name=a") || !strings.Contains(got, "name=b") {
			f.Errorf("logged %q, want a warning for each lock", got)
		}
	})
}

func TestANestedCallInASemaphoreWarnsOnlyIfItIsFull(t *testing.T) {
	t.Parallel()
	const workers = 3
	for slots, stuck := range map[int]bool{workers - 1: true, workers: true, workers + 1: false} {
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			var logs fixture.LogBuffer
			u := f.User(redlock.Config{Logger: logs.Logger(), TTL: time.Minute})
			ctx, names := f.WithTimeout(6*time.Minute), redlock.Slots("k", slots)
			var all sync.WaitGroup
			for range workers {
				all.Go(func() {
					err := u.DoAny(ctx, names, func(ctx context.Context, _ *redlock.Lock) error {
						time.Sleep(time.Second)
						return u.DoAny(ctx, names, fixture.WorkFor(time.Second))
					})
					if !stuck {
						f.WantErr(err)
					}
				})
			}
			all.Wait()
			if got := strings.Contains(logs.String(), `for itself" name=k`); got != stuck {
				f.Errorf("%d slots: logged %q, want a warning: %v", slots, &logs, stuck)
			}
		})
	}
}

func TestALongWaitForChangingOrOtherHoldersLogsNoWarning(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		var logs fixture.LogBuffer
		cfg := redlock.Config{Logger: logs.Logger(), TTL: time.Minute}
		u, standby := f.User(cfg), f.User(cfg) // with the same identity
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() { f.WantErr(u.Do(f.Context(), "hot", fixture.WorkFor(4*time.Minute))) })
		}
		for _, each := range []*fixture.User{u, standby} {
			all.Go(func() { f.WantErr(each.Do(f.Context(), "slow", fixture.WorkFor(8*time.Minute))) })
			// The scheduler waits for a lease as long as its holder lives.
			all.Go(func() {
				l, err := sealed.Open(u.Client).Lock(f.Context(), "ql:lease", 0)
				f.WantErr(err)
				time.Sleep(8 * time.Minute)
				f.WantErr(l.Unlock(f.Context()))
			})
		}
		all.Wait()
		if logs.String() != "" {
			f.Errorf("logged %q, want nothing", &logs)
		}
	})
}

func TestAForgottenLockIsReportedOnceAndStaysHeld(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		var logs fixture.LogBuffer
		u := f.User(redlock.Config{Logger: logs.Logger(), TTL: 5 * time.Minute})
		a, _ := u.TryLock(f.Context(), "a")
		b, _ := u.Lock(f.WithTimeout(time.Second), "b")
		c, _ := u.LockAny(f.Context(), []string{"c"})
		f.WantHeld(b) // a holder that uses its lock's context is no exception
		if time.Sleep(59 * time.Minute); logs.String() != "" {
			f.Errorf("logged %q within an hour, want nothing", &logs)
		}
		time.Sleep(10 * time.Minute)
		for _, l := range []*redlock.Lock{a, b, c} {
			f.WantHeld(l)
			if strings.Count(logs.String(), "name="+l.Name()) != 1 {
				f.Errorf("logged %q, want one warning for %v", &logs, l)
			}
		}
	})
}

func TestALockThatCannotBeForgottenLogsNoWarning(t *testing.T) {
	t.Parallel()
	for name, hold := range waysToHold {
		if name == "Lock" {
			continue
		}
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			var logs fixture.LogBuffer
			u := f.User(redlock.Config{Logger: logs.Logger(), TTL: 5 * time.Minute})
			f.MustLock(u, "limited", redlock.WithMaxHold(2*time.Hour))
			_, err := sealed.Open(u.Client).TryLock(f.Context(), "ql:reserved")
			f.WantErr(err)
			f.WantErr(hold(f.Context(), u, func(context.Context) error {
				time.Sleep(70 * time.Minute)
				return nil
			}))
			if logs.String() != "" {
				f.Errorf("%s: logged %q, want nothing", name, &logs)
			}
		})
	}
}
