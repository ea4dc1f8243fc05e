package main

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// requireRedis skips, or with CI=true fails, as redisproc.ForTest does.
func requireRedis(t *testing.T) { redisproc.ForTest(t, 1) }

// TestNoTwoHoldersOverEpisodes is a short run of the command. TestScriptedEpisode shows
// deterministically that the checker would detect two holders.
func TestNoTwoHoldersOverEpisodes(t *testing.T) {
	requireRedis(t)
	s := defaults()
	s.count, s.ttl = long.Size(50, 5), 600*time.Millisecond // the race detector slows it down
	var out strings.Builder
	ok, err := run(t.Context(), s, &out, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(out.String())
	if !ok {
		t.Error("a name had two holders, or a token did not grow")
	}
}

// TestScriptedEpisode takes the shortest path to two holders: A holds the lock on a bare majority,
// one of those nodes loses its data, and B asks for the lock.
func TestScriptedEpisode(t *testing.T) {
	t.Parallel()
	for _, guard := range []bool{true, false} {
		name := map[bool]string{true: "guard=on", false: "guard=off"}[guard]
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := redisproc.ForTest(t, nodes)
			open := func() *redlock.Client {
				c, err := redlock.New(redlock.Config{Addrs: servers.Addrs(), TTL: time.Minute,
					NodeTimeout: 5 * time.Second, DisableRestartGuard: !guard,
					Logger: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { c.Close() }) // may fail after a test failure
				return c
			}
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			a, b := open(), open()
			if guard {
				must(a.Admit(t.Context())) // as if the nodes had long been in use
			}
			must(servers[3].Kill())
			must(servers[4].Kill())
			first, err := a.TryLock(t.Context(), "k", redlock.WithoutRenewal())
			must(err)
			check := newChecker()
			check.enter("k", first.Token(), first)
			for _, i := range []int{0, 3, 4} {
				must(servers[i].Restart(true))
			}
			second, err := b.TryLock(t.Context(), "k")
			if first.Remaining() <= 0 {
				t.Fatalf("the first lock expired: the machine is too slow for this test")
			}
			switch {
			case guard && !errors.Is(err, redlock.ErrNoQuorum):
				t.Errorf("got %v, %v; want ErrNoQuorum, because three nodes lost their data",
					second, err)
			case !guard && err != nil:
				t.Errorf("got %v; want a second holder, or this test proves nothing", err)
			}
			if err == nil {
				check.enter("k", second.Token(), second)
			}
			if got := check.sum().doubleHolds == 1; got == guard {
				t.Errorf("the checker saw two holders: %v, with the guard on: %v", got, guard)
			}
			var round *redlock.RoundError
			if guard && errors.As(err, &round) &&
				!(0 < round.Remaining && round.Remaining <= time.Minute) {
				t.Errorf("the nodes vote again in %v; want up to the MaxTTL of a minute",
					round.Remaining)
			}
		})
	}
}

// A fakeLock is valid until end.
type fakeLock struct{ end time.Time }

func (s *fakeLock) Remaining() time.Duration { return time.Until(s.end) }

func TestCheckerDetectsViolations(t *testing.T) {
	t.Parallel()
	long, over := &fakeLock{end: time.Now().Add(time.Hour)}, &fakeLock{}
	for _, c := range []struct {
		name string
		do   func(ck *checker)
		want counts
	}{
		{"one after the other", func(ck *checker) {
			ck.leave(ck.enter("k", 1, long), false)
			ck.enter("k", 2, long)
		}, counts{won: 2}},
		{"two names", func(ck *checker) { ck.enter("k", 2, long); ck.enter("l", 1, long) },
			counts{won: 2}},
		{"both valid", func(ck *checker) { ck.enter("k", 1, long); ck.enter("k", 2, long) },
			counts{won: 2, doubleHolds: 1}},
		{"the first is lost and does not know it yet", func(ck *checker) {
			first := *long
			ck.enter("k", 1, &first)
			first.end = time.Time{}
			ck.enter("k", 2, long)
		}, counts{won: 2}},
		{"the second expires before it is recorded", func(ck *checker) {
			ck.enter("k", 2, long)
			ck.enter("k", 1, over)
		}, counts{won: 1, lostBeforeUse: 1}},
		{"the first left after the second was won", func(ck *checker) {
			first := ck.enter("k", 1, long)
			ck.leave(first, false)
			first.seen = time.Now().Add(time.Minute)
			ck.enter("k", 2, long)
		}, counts{won: 2, doubleHolds: 1}},
		{"the same token", func(ck *checker) {
			ck.leave(ck.enter("k", 7, long), true)
			ck.enter("k", 7, long)
		}, counts{won: 2, lost: 1, badTokens: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			ck := newChecker()
			c.do(ck)
			if got := ck.sum(); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
			if got, want := ck.violated(), c.want.doubleHolds+c.want.badTokens > 0; got != want {
				t.Errorf("violated: %v, want %v", got, want)
			}
		})
	}
}
