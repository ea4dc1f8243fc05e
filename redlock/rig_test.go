package redlock_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// A fixture has fake nodes in a synctest bubble, and creates clients for them. The nodes vote
// immediately, but are quarantined after a restart like real nodes.
type fixture struct {
	*testing.T
	nodes []*fakenode.Node
}

// inBubble runs a test on n nodes in virtual time. A leaked goroutine fails the test.
func inBubble(t *testing.T, n int, test func(r *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &fixture{T: t}
		for i := range n {
			r.nodes = append(r.nodes, fakenode.New(fmt.Sprintf("node%d:6379", i)))
		}
		test(r)
	})
}

// A user is a client that simulates a separate process, with its own connections and clocks.
type user struct {
	*redlock.Client
	links []*fakenode.Link
	clock *steppedClock
}

// user returns a new user. The zero Config is valid.
func (r *fixture) user(cfg redlock.Config) *user {
	r.Helper()
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	u := &user{clock: &steppedClock{}}
	var nodes []quorum.Node
	for _, n := range r.nodes {
		link := n.Link()
		u.links = append(u.links, link)
		nodes = append(nodes, link)
		r.admit(n, cfg.Prefix)
	}
	made, err := bridge.NewClient(cfg, nodes, u.clock)
	if err != nil {
		r.Fatal(err)
	}
	u.Client = made.(*redlock.Client)
	r.Cleanup(func() { u.Close() })
	return u
}

// admit lets a new node vote immediately.
func (r *fixture) admit(n *fakenode.Node, prefix string) {
	key := prefix + "ql:node"
	if n.Hash(key) == nil {
		since := fmt.Sprint(n.Now().Add(-1000 * time.Hour).UnixMicro())
		n.SetHash(key, map[string]string{
			"id": n.Identity(), "since": since, "from": since, "max": "0", "floor": since}, 0)
	}
}

// cut partitions the user from the given nodes, or heals the partition.
func (u *user) cut(partitioned bool, nodes ...int) {
	for _, i := range nodes {
		u.links[i].Faults().Partition(partitioned)
	}
}

// A steppedClock has a machine's monotonic and wall clocks. A test can step each of them.
type steppedClock struct{ mono, wall atomic.Int64 }

func (c *steppedClock) Now() clock.Reading {
	now := clock.System{}.Now()
	now.Mono += time.Duration(c.mono.Load())
	now.Wall += time.Duration(c.wall.Load())
	return now
}

// stepWall steps the wall clock. A forward step is also what a process sees after its machine was
// suspended, because the monotonic clock does not count a suspension.
func (c *steppedClock) stepWall(d time.Duration) { c.wall.Add(int64(d)) }

// mustLock takes a free lock, and waits until all undelayed nodes have answered.
func (r *fixture) mustLock(u *user, name string, opts ...redlock.LockOption) *redlock.Lock {
	r.Helper()
	l, err := u.TryLock(r.Context(), name, opts...)
	if err != nil {
		r.Fatalf("TryLock(%q): %v", name, err)
	}
	synctest.Wait()
	return l
}

// setKey sets a key on all nodes, as a holder outside the test would.
func (r *fixture) setKey(name, token string, ttl time.Duration) {
	for _, n := range r.nodes {
		n.Set(name, token, ttl)
	}
}

// warmUp completes the user's handshakes, which take more than one round trip.
func (r *fixture) warmUp(u *user) {
	r.Helper()
	r.wantErr(r.mustLock(u, "warm").Unlock(r.Context()))
	synctest.Wait()
}

// withTimeout returns a context that ends after d.
func (r *fixture) withTimeout(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(r.Context(), d)
	r.Cleanup(cancel)
	return ctx
}

// tryLock calls TryLock and returns only the error.
func (r *fixture) tryLock(u *user, name string, opts ...redlock.LockOption) error {
	_, err := u.TryLock(r.Context(), name, opts...)
	return err
}

// kinds are the errors that wantErr checks for.
var kinds = []struct {
	name string
	err  error
}{
	{"ErrHeld", redlock.ErrHeld},
	{"ErrNoQuorum", redlock.ErrNoQuorum},
	{"ErrLost", redlock.ErrLost},
	{"ErrNotHeld", redlock.ErrNotHeld},
	{"ErrClosed", redlock.ErrClosed},
	{"ErrInvalid", redlock.ErrInvalid},
	{"context.Canceled", context.Canceled},
	{"context.DeadlineExceeded", context.DeadlineExceeded},
}

// wantErr fails the test unless err matches exactly the given errors. If none is given, err must be
// nil.
func (r *fixture) wantErr(err error, want ...error) {
	r.Helper()
	wantErr(r.T, err, want...)
}

func wantErr(t *testing.T, err error, want ...error) {
	t.Helper()
	if len(want) == 0 && err != nil {
		t.Errorf("got error %v, want none", err)
	}
	for _, kind := range kinds {
		wanted := false
		for _, w := range want {
			wanted = wanted || w == kind.err
		}
		if got := errors.Is(err, kind.err); got != wanted {
			t.Errorf("got error %v: matches %s: %v, want %v", err, kind.name, got, wanted)
		}
	}
}

// roundError returns the RoundError in err.
func (r *fixture) roundError(err error) *redlock.RoundError {
	r.Helper()
	var round *redlock.RoundError
	if !errors.As(err, &round) {
		r.Fatalf("got error %v, want a RoundError", err)
	}
	return round
}

// wantKeys fails the test unless exactly want nodes have the key.
func (r *fixture) wantKeys(name string, want int) {
	r.Helper()
	got := 0
	for _, n := range r.nodes {
		if _, there := n.Get(name); there {
			got++
		}
	}
	if got != want {
		r.Errorf("%d nodes have the key of %q, want %d", got, name, want)
	}
}

// wantTook fails the test unless the time since began is between low and high.
func (r *fixture) wantTook(began time.Time, low, high time.Duration) {
	r.Helper()
	if took := time.Since(began); took < low || took > high {
		r.Errorf("took %v, want between %v and %v", took, low, high)
	}
}

// wantLost fails the test unless the lock is lost.
func (r *fixture) wantLost(l *redlock.Lock) {
	r.Helper()
	if left := l.Remaining(); left > 0 {
		r.Errorf("%v remaining, want none", left)
	}
	select {
	case <-l.Lost():
	default:
		r.Error("Lost is not closed")
	}
	if cause := context.Cause(l.Context()); !errors.Is(cause, redlock.ErrLost) {
		r.Errorf("cause %v, want ErrLost", cause)
	}
}

// wantHeld fails the test unless the lock is held.
func (r *fixture) wantHeld(l *redlock.Lock) {
	r.Helper()
	if left := l.Remaining(); left <= 0 {
		r.Errorf("%v remaining, want some; cause %v", left, context.Cause(l.Context()))
	}
	if err := l.Context().Err(); err != nil {
		r.Errorf("context: %v: %v", err, context.Cause(l.Context()))
	}
}

// freeze pauses the nodes for d. They accept requests but do not execute them.
func freeze(d time.Duration, nodes ...*fakenode.Node) {
	for _, n := range nodes {
		n.Pause()
	}
	time.AfterFunc(d, func() {
		for _, n := range nodes {
			n.Resume()
		}
	})
}

// delayReplies delays every reply of the nodes by d.
func delayReplies(d time.Duration, nodes ...*fakenode.Node) {
	for _, n := range nodes {
		n.Faults().DelayReplies(fakenode.Fixed(d))
	}
}

// An eventRecorder records the calls to an Observer.
type eventRecorder struct {
	mu       sync.Mutex
	lines    []string
	lost     []redlock.Event
	nodes    []redlock.NodeChange
	roundLog []redlock.Round
}

func (d *eventRecorder) observer() *redlock.Observer {
	write := func(format string, args ...any) {
		d.lines = append(d.lines, fmt.Sprintf(format, args...))
	}
	return &redlock.Observer{
		Round: func(r redlock.Round) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.roundLog = append(d.roundLog, r)
		},
		Gained: func(e redlock.Event) {
			d.mu.Lock()
			defer d.mu.Unlock()
			write("gained %s", e.Name)
		},
		Lost: func(e redlock.Event) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.lost = append(d.lost, e)
			write("lost %s", e.Name)
		},
		Freed: func(e redlock.Event) {
			d.mu.Lock()
			defer d.mu.Unlock()
			write("freed %s", e.Name)
		},
		Node: func(c redlock.NodeChange) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.nodes = append(d.nodes, c)
		},
	}
}

func (d *eventRecorder) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.Join(d.lines, ", ")
}

func (d *eventRecorder) rounds() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.roundLog)
}

func (d *eventRecorder) losses() []redlock.Event {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]redlock.Event(nil), d.lost...)
}

func (d *eventRecorder) changes() []redlock.NodeChange {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]redlock.NodeChange(nil), d.nodes...)
}

// A logBuffer collects log output. It is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func (b *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(b, warnings)) }

// warnings filters out the info message that each node causes on first contact.
var warnings = &slog.HandlerOptions{Level: slog.LevelWarn}
