package redlock_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestDo(t *testing.T) {
	t.Parallel()
	errWork := errors.New("the work failed")
	t.Run("releases the lock and returns the function's error", func(t *testing.T) {
		t.Parallel()
		for _, want := range []error{nil, errWork} {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := f.User(redlock.Config{})
				err := u.Do(f.Context(), "k", func(ctx context.Context, l *redlock.Lock) error {
					f.WantHeld(l)
					synctest.Wait()
					f.WantKeys("k", 3)
					if ctx.Err() != nil || l.Name() != "k" {
						t.Errorf("context %v, name %q", ctx.Err(), l.Name())
					}
					return want
				})
				if err != want {
					t.Errorf("got %v, want exactly %v", err, want)
				}
				synctest.Wait()
				f.WantKeys("k", 0)
			})
		}
	})
	t.Run("its context ends with the caller's", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			u := f.User(redlock.Config{})
			err := u.Do(f.WithTimeout(time.Second), "k",
				func(ctx context.Context, l *redlock.Lock) error {
					<-ctx.Done()
					f.WantHeld(l)
					return ctx.Err()
				})
			f.WantErr(err, context.DeadlineExceeded)
			synctest.Wait()
			f.WantKeys("k", 0)
		})
	})
	t.Run("its context ends with the lock", func(t *testing.T) {
		t.Parallel()
		for _, fnErr := range []error{nil, errWork} {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := f.User(redlock.Config{})
				err := u.Do(f.Context(), "k", func(ctx context.Context, l *redlock.Lock) error {
					u.Cut(0, 1, 2)
					<-ctx.Done()
					f.WantErr(context.Cause(ctx), redlock.ErrLost)
					return fnErr
				})
				f.WantErr(err, redlock.ErrLost)
				if fnErr != nil && !errors.Is(err, fnErr) {
					t.Errorf("got %v, want the function's error as well", err)
				}
			})
		}
	})
	t.Run("a loss that the function missed is still reported", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			u := f.User(redlock.Config{})
			f.WantErr(u.Do(f.Context(), "k", func(context.Context, *redlock.Lock) error {
				u.Clock.StepWall(time.Hour)
				return nil
			}), redlock.ErrLost)
		})
	})
	t.Run("closed meanwhile", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			u := f.User(redlock.Config{})
			f.WantErr(u.Do(f.Context(), "k", func(context.Context, *redlock.Lock) error {
				return u.Close()
			}), redlock.ErrClosed)
		})
	})
	t.Run("released by the function itself", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			u := f.User(redlock.Config{})
			f.WantErr(u.Do(f.Context(), "k", func(ctx context.Context, l *redlock.Lock) error {
				return l.Unlock(ctx)
			}))
		})
	})
	t.Run("a panic releases the lock and propagates", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			u := f.User(redlock.Config{})
			func() {
				defer func() {
					if p := recover(); p != "test panic" {
						t.Errorf("recovered %v", p)
					}
				}()
				_ = u.Do(f.Context(), "k", func(context.Context, *redlock.Lock) error { panic("test panic") })
			}()
			synctest.Wait()
			f.WantKeys("k", 0)
		})
	})
	t.Run("an unconfirmed unlock is logged", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			var logs fixture.LogBuffer
			u := f.User(redlock.Config{Logger: logs.Logger()})
			f.WantErr(u.Do(f.Context(), "k", func(context.Context, *redlock.Lock) error {
				u.Cut(0, 1)
				return nil
			}))
			if !strings.Contains(logs.String(), "unlock not confirmed; retrying in the background") {
				t.Errorf("got log %q", logs.String())
			}
			u.Heal(0, 1)
			time.Sleep(2 * time.Second)
			f.WantKeys("k", 0)
		})
	})
}

// redis/redis-py #621: a function that should run only with the lock was run although the wait for
// the lock had timed out.
func TestDoNeverRunsWithoutTheLock(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		errWork := errors.New("the work failed")
		err := a.TryDo(f.Context(), "k", func(ctx context.Context, l *redlock.Lock) error {
			f.WantHeld(l)
			began := time.Now()
			never := func(context.Context, *redlock.Lock) error {
				t.Error("called without the lock")
				return nil
			}
			f.WantErr(b.TryDo(f.Context(), "k", never), redlock.ErrHeld)
			f.WantTook(began, 0, redlock.DefaultMinorityWait)
			f.WantErr(b.Do(f.WithTimeout(time.Second), "k", never),
				redlock.ErrHeld, context.DeadlineExceeded)
			return errWork
		})
		if err != errWork {
			t.Errorf("got %v, want exactly %v", err, errWork)
		}
		synctest.Wait()
		f.WantKeys("k", 0)
		f.WantErr(a.TryDo(f.Context(), "k", nil), redlock.ErrInvalid)
	})
}

func TestDoAll(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u, names := f.User(redlock.Config{}), []string{"z", "a", "z", "m"}
		notCalled := func(context.Context, []*redlock.Lock) error { panic("fn was called") }
		wantFree := func(names ...string) {
			f.Helper()
			time.Sleep(time.Second)
			for _, name := range names {
				f.WantKeys(name, 0)
			}
		}
		err := u.DoAll(f.Context(), names, func(ctx context.Context, locks []*redlock.Lock) error {
			for i, l := range locks {
				if l.Name() != names[i] || locks[0] != locks[2] {
					f.Errorf("got %v for %q", locks, names)
				}
			}
			f.WantErr(locks[3].ExtendFor(ctx, time.Minute))
			<-ctx.Done()
			f.WantErr(context.Cause(ctx), redlock.ErrLost)
			return nil
		})
		f.WantErr(err, redlock.ErrLost)
		wantFree(names...)

		f.MustLock(f.User(redlock.Config{}), "m")
		for _, names := range [][]string{nil, {"m", "ql:x"}} {
			f.WantErr(u.DoAll(f.Context(), names, notCalled), redlock.ErrInvalid)
		}
		err = u.TryDoAll(f.Context(), names, notCalled, redlock.WithMinHold(5*time.Second))
		f.WantErr(err, redlock.ErrHeld)
		wantFree("a", "z")
		// The lock of "a" ends during the wait for "m".
		err = u.DoAll(f.Context(), names, notCalled, redlock.WithMaxHold(time.Minute))
		f.WantErr(err, redlock.ErrLost)
		wantFree("a", "z")
	})
}
