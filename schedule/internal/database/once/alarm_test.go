package once

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jonboulle/clockwork"
)

// Each call takes a second, and asks for the next one in an hour.
func TestCallsOfAnAlarm(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		use  func(a *alarm, start func())
		want int32 // within a minute
	}{
		"a stop before the start": {func(a *alarm, start func()) { a.stop(); start() }, 0},
		"a ring during a call": {func(a *alarm, start func()) {
			start()
			time.Sleep(time.Second / 2)
			a.ring()
		}, 2},
		"a ring between calls": {func(a *alarm, start func()) {
			start()
			time.Sleep(2 * time.Second)
			a.ring()
		}, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var a alarm
			var calls atomic.Int32
			c.use(&a, func() {
				a.start(t.Context(), clockwork.NewRealClock(), func(context.Context) time.Time {
					calls.Add(1)
					time.Sleep(time.Second)
					return time.Now().Add(time.Hour)
				})
			})
			time.Sleep(time.Minute)
			if got := calls.Load(); got != c.want {
				t.Errorf("%s: got %d calls, want %d", name, got, c.want)
			}
		})
	}
}
