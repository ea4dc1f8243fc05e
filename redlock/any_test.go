package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestBadSlotsAreRejected(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u, ctx := f.User(redlock.Config{}), f.Context()
		check := func(names []string, want string) {
			_, err := u.TryLockAny(ctx, names)
			for _, err := range []error{err, u.DoAny(ctx, names, fixture.WorkFor(0))} {
				if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(fmt.Sprint(err), want) {
					f.Errorf("got %v, want ErrInvalid with %q", err, want)
				}
			}
		}
		for _, n := range []int{math.MinInt, -1, 0, 65, math.MaxInt} {
			check(redlock.Slots("k", n), "count is 1 to 64")
		}
		check(append(redlock.Slots("k", 64), "more"), "65 names; pass at most 64")
		check(redlock.Slots("", 2), "names[0]: name is empty")
		check([]string{"z", "ql:k"}, "names[1]")
		f.WantErr(u.DoAny(ctx, []string{"k"}, nil), redlock.ErrInvalid)
		f.WantErr(u.DoAny(ctx, []string{"k"}, fixture.WorkFor(0), nil), redlock.ErrInvalid)
		f.WantErr(new(redlock.Client).DoAny(ctx, []string{"k"}, fixture.WorkFor(0)), redlock.ErrInvalid)
	})
}

func TestASemaphoreFillsUpAndThenRefuses(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u, slots := userAt(f, time.Millisecond), redlock.Slots("k", 3)
		f.MustLock(u, "k")
		second, err := u.TryLockAny(f.Context(), slots)
		f.WantErr(err)
		third, err := u.LockAny(second.Context(), slots) // nested, but another slot is free
		f.WantErr(err)
		f.WantHeld(third)
		if want := []string{"k", "k#2", "k#3"}; !slices.Equal(slots, want) {
			f.Errorf("got %q, want %q", slots, want)
		}
		_, err = u.TryLockAny(f.Context(), slots)
		f.WantErr(err, redlock.ErrHeld)
		_, err = u.LockAny(f.WithTimeout(time.Second), slots)
		f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)

		u.Cut(0, 1)
		began := time.Now()
		_, err = u.TryLockAny(f.Context(), redlock.Slots("other", 64))
		f.WantErr(err, redlock.ErrNoQuorum)
		f.WantTook(began, 0, 2*fixture.DefaultTimeout)
		time.AfterFunc(time.Second, func() { u.Close() })
		f.WantErr(u.DoAny(f.Context(), slots, fixture.WorkFor(0)), redlock.ErrClosed)
	})
}

// All releases notify the same first waiter, which must pass on the slots that it does not need.
func TestSlotsThatAreFreedTogetherAreAllTaken(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		slots, won := redlock.Slots("k", 4), make(chan error)
		queue := func(context.Context, []*redlock.Lock) error {
			for range slots {
				u := userAt(f, time.Millisecond)
				go func() {
					_, err := u.LockAny(f.WithTimeout(time.Minute), slots,
						redlock.WithMinHold(5*time.Second))
					won <- err
				}()
				time.Sleep(time.Second)
			}
			return nil
		}
		f.WantErr(f.User(redlock.Config{}).DoAll(f.Context(), slots, queue))
		freed := time.Now()
		for range slots {
			f.WantErr(<-won)
		}
		f.WantTook(freed, 0, 100*time.Millisecond)
	})
}

func TestACallAsksLastForTheSlotsThatItsClientHolds(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := userAt(f, time.Millisecond)
		f.MustLock(u, "connects")
		began := time.Now()
		f.MustLock(u, "free")
		oneRequest := time.Since(began)
		type method func(context.Context, []string, ...redlock.LockOption) (*redlock.Lock, error)
		for name, take := range map[string]method{"wait": u.LockAny, "try": u.TryLockAny} {
			slots := redlock.Slots(name, 16)
			for range slots {
				began := time.Now()
				_, err := take(f.Context(), slots)
				f.WantErr(err)
				f.WantTook(began, 0, oneRequest*3/2)
			}
		}
	})
}
