package redlock_test

import (
	"context"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// net/http recovers from a panic in a handler. No code has the locks then, or could unlock them.
func TestAPanicOfTheObserverLeavesNoLock(t *testing.T) {
	t.Parallel()
	panicAtB := func(name string) {
		if name == "b" {
			panic("wrong labels")
		}
	}
	observers := map[string]*redlock.Observer{
		"Gained": {Gained: func(e redlock.Event) { panicAtB(e.Name) }},
		"Round":  {Round: func(r redlock.Round) { panicAtB(r.Name) }},
	}
	minHold := redlock.WithMinHold(5 * time.Second)
	calls := map[string]func(*fixture.Fake, *fixture.User) error{
		"TryLock": func(f *fixture.Fake, u *fixture.User) error { return f.TryLock(u, "b", minHold) },
		"Do": func(f *fixture.Fake, u *fixture.User) error {
			return u.Do(f.Context(), "b", fixture.WorkFor(0))
		},
		"DoAll": func(f *fixture.Fake, u *fixture.User) error {
			return u.DoAll(f.Context(), []string{"a", "b"},
				func(context.Context, []*redlock.Lock) error { return nil }, minHold)
		},
	}
	for callback, observer := range observers {
		for method, call := range calls {
			t.Run(callback+" in "+method, func(t *testing.T) {
				t.Parallel()
				fixture.InBubble(t, 3, func(f *fixture.Fake) {
					defer func() {
						if got := recover(); got != "wrong labels" {
							f.Errorf("recovered %v, want the Observer's panic", got)
						}
						time.Sleep(time.Second)
						f.WantKeys("a", 0)
						f.WantKeys("b", 0)
					}()
					f.WantErr(call(f, f.User(redlock.Config{Observer: observer})))
				})
			})
		}
	}
}
