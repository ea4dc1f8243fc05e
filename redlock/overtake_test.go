package redlock_test

import (
	"cmp"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// A plain call waits for "c" from 1 s, and steps back at 2 s for a DoAll that won "a" before that.
func TestACallThatHasSteppedBackEndsLikeAnyOther(t *testing.T) {
	t.Parallel()
	const s = time.Second
	for name, tc := range map[string]struct {
		timeout, maxWait, closeAt, doAllTimeout time.Duration
		want                                    []error
		took                                    time.Duration
	}{
		"deadline": {timeout: 2 * s, want: []error{redlock.ErrHeld, context.DeadlineExceeded},
			took: 2 * s},
		"WithMaxWait":    {maxWait: 2 * s, want: []error{redlock.ErrHeld}, took: 2 * s},
		"Close":          {closeAt: 3 * s, want: []error{redlock.ErrClosed}, took: 2 * s},
		"DoAll gives up": {doAllTimeout: 3 * s, took: 3 * s},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u, rival := userAt(f, time.Millisecond), userAt(f, time.Millisecond)
				var all sync.WaitGroup
				all.Go(func() { f.WantErr(rival.Do(f.Context(), "b", fixture.WorkFor(2*s))) })
				all.Go(func() { f.WantErr(rival.Do(f.Context(), "c", fixture.WorkFor(4*s))) })
				all.Go(func() {
					ctx := f.WithTimeout(cmp.Or(tc.doAllTimeout, time.Hour))
					time.Sleep(s / 2)
					_ = u.DoAll(ctx, []string{"a", "b", "c"},
						func(context.Context, []*redlock.Lock) error { return nil })
				})
				if tc.closeAt > 0 {
					time.AfterFunc(tc.closeAt, func() { _ = u.Close() })
				}
				time.Sleep(s)
				began := time.Now()
				f.WantErr(u.Do(f.WithTimeout(cmp.Or(tc.timeout, time.Hour)), "c", fixture.WorkFor(0),
					redlock.WithMaxWait(cmp.Or(tc.maxWait, time.Hour))), tc.want...)
				f.WantTook(began, tc.took, tc.took+20*time.Millisecond)
				all.Wait()
				if n := u.WaitQueues(); n != 0 {
					f.Errorf("%d wait queues are left", n)
				}
			})
		})
	}
}
