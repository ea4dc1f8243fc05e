package claim

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A fixture has three in-memory nodes, and three replicas that claim the same job.
type fixture struct {
	nodes   *redlocktest.Quorum
	a, b, c *Claimer
}

// withFixture runs a parallel test in virtual time.
func withFixture(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{nodes: redlocktest.Start(t, 3)}
		for _, n := range f.nodes.Nodes() {
			n.Delay(time.Millisecond)
		}
		time.Sleep(90 * time.Second) // so that the nodes' data predates all ticks of the test
		f.a = newClaimer(f.client(t, "a"))
		f.b = newClaimer(f.client(t, "b"))
		f.c = newClaimer(f.client(t, "c"))
		test(t, f)
	})
}

func (f *fixture) client(t *testing.T, identity string) *redlock.Client {
	t.Helper()
	client, err := f.nodes.Client(redlock.Config{Identity: identity})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// clientOn returns a silent client for the given nodes. The caller closes it.
func clientOn(t *testing.T, config redlock.Config, nodes ...redisnode.Node) *redlock.Client {
	t.Helper()
	config.Logger = slog.New(slog.DiscardHandler)
	client, err := redlock.New(wiring.On(config, nodes, clock.System{}))
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func newClaimer(client *redlock.Client) *Claimer {
	access := backend.Open(client)
	return &Claimer{Job: "job", Replica: &Replica{Access: &access,
		Window: NewWindow(access.NodeTimeout),
		Now:    func() time.Time { return access.Clock.Now().Time() }}}
}

// tickAt returns a tick of a job that runs every minute.
func tickAt(at time.Time) Tick { return NewTick(at, at.Add(time.Minute), 0) }

// acquireOnly wins the claim lock for one second and stops there, like a process that dies.
func (c *Claimer) acquireOnly(t *testing.T, tick Tick) jobstore.Outcome {
	t.Helper()
	out := c.Access.Store.Claim(t.Context(), jobstore.Claim{Name: c.lockName(),
		Token: vote.NewToken(c.Access.Identity), TTL: time.Second,
		Deadline: time.Now().Add(time.Second), Tick: tick.ID(), Retention: tick.RecordTTL()})
	if out.Verdict != vote.Won {
		t.Fatalf("%s: claim: got %v, want Won", c.Access.Identity, out.Verdict)
	}
	time.Sleep(10 * time.Millisecond) // wait for the last node's reply
	return out
}

// commitOn sends the commit of a claim to the given nodes only, and reports whether it succeeded.
func (c *Claimer) commitOn(t *testing.T, tick Tick, out jobstore.Outcome, nodes ...int) bool {
	t.Helper()
	var set vote.Set
	for _, n := range nodes {
		set |= 1 << n
	}
	ok, _, err := c.Access.Store.CommitTick(t.Context(), jobstore.Commit{Name: c.lockName(),
		Token: out.Token, Tick: tick.ID(), Fencing: out.Fencing, State: jobscript.StateRun,
		Grace: tick.Grace, Retention: tick.RecordTTL(), From: tick.coveredFrom(), Started: out.Started,
		TTL: time.Second}, set)
	if err != nil {
		t.Fatal(err)
	}
	return ok
}

// mustWin claims a tick and releases the run lock. It fails the test if the claim fails.
func (c *Claimer) mustWin(t *testing.T, tick Tick) *Grant {
	t.Helper()
	g, err := c.Claim(t.Context(), tick)
	if err != nil {
		t.Fatalf("%s: got %v, want the tick", c.Access.Identity, err)
	}
	if g.Lock != nil {
		_ = g.Lock.Unlock(t.Context())
	}
	return g
}

// mustWinNext wins a tick that is due in one second, and returns how long the claim took.
func (c *Claimer) mustWinNext(t *testing.T) time.Duration {
	t.Helper()
	time.Sleep(time.Second)
	tick := tickAt(time.Now())
	g, err := c.Claim(t.Context(), tick)
	if err != nil {
		t.Fatalf("%s: got %v, want the tick", c.Access.Identity, err)
	}
	defer func() { _ = g.Lock.Unlock(t.Context()) }()
	return time.Since(tick.At)
}

// mustLose claims a tick, and checks the error with wantError.
func (c *Claimer) mustLose(t *testing.T, tick Tick, matches []error, not ...error) {
	t.Helper()
	if _, err := c.Claim(t.Context(), tick); err == nil {
		t.Errorf("%s: got the tick, want %v", c.Access.Identity, matches)
	} else {
		wantError(t, err, matches, not...)
	}
}

// stallOnce makes c stall between its next commit and the run lock, and then calls meanwhile.
func (c *Claimer) stallOnce(d time.Duration, meanwhile func()) {
	stalled := false
	c.beforeRunLock(func() error {
		if !stalled {
			stalled = true
			time.Sleep(d)
			meanwhile()
		}
		return nil
	})
}

// beforeRunLock calls hook before each try of c for a run lock. An error from hook fails the try.
func (c *Claimer) beforeRunLock(hook func() error) {
	c.Access.Locks = hookedLocks{c.Access.Locks, hook}
}

type hookedLocks struct {
	backend.Locks
	hook func() error
}

func (l hookedLocks) TryLock(ctx context.Context, name string) (*redlock.Lock, error) {
	if err := l.hook(); err != nil {
		return nil, err
	}
	return l.Locks.TryLock(ctx, name)
}

// The errors that a failed claim must match.
var (
	taken     = []error{ErrTickTaken, redlock.ErrHeld}
	undecided = []error{ErrTickUndecided, redlock.ErrNoQuorum}
	tooEarly  = []error{ErrTickTooEarly, redlock.ErrNoQuorum}
)

// wantError checks that err matches all of matches and none of not, and wraps a RoundError.
func wantError(t *testing.T, err error, matches []error, not ...error) {
	t.Helper()
	for _, target := range matches {
		if !errors.Is(err, target) {
			t.Errorf("got %v, want an error that matches %q", err, target)
		}
	}
	for _, target := range not {
		if errors.Is(err, target) {
			t.Errorf("got %v, want an error that does not match %q", err, target)
		}
	}
	if _, ok := errors.AsType[*redlock.RoundError](err); !ok {
		t.Errorf("got %v, want it to wrap a RoundError", err)
	}
}

// claimManual claims a manual run, as RunNow does.
func (c *Claimer) claimManual(t *testing.T) (*Grant, error) {
	req := NewManualRequest(c.Job, time.Now())
	return c.ClaimManual(t.Context(), req, Template{}.RequestTick(req, MinRecordTTL))
}

// recordedTick is like tickAt, for a job that keeps a history.
func (c *Claimer) recordedTick(at time.Time) Tick {
	tick := tickAt(at)
	tick.Recorder = NewRecorder(c.Access.Store, c.Job, "", DefaultHistory, time.Minute, tick.Grace)
	return tick
}

// history returns what the nodes show of the job, once the writes in flight have arrived.
func (c *Claimer) history(t *testing.T) ledger.JobHistory {
	t.Helper()
	time.Sleep(100 * time.Millisecond)
	h, _, err := c.Access.Store.ReadStatus(t.Context(), c.Job)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// mustClose calls a Close method of a new late claim for one tick.
func (c *Claimer) mustClose(
	t *testing.T, tick Tick, closeAs func(*LateClaim, context.Context, []Tick) bool,
) {
	t.Helper()
	late := c.ClaimLate(t.Context(), tick, CanWait)
	if late == nil || !closeAs(late, t.Context(), []Tick{tick}) {
		t.Fatalf("%s: the tick of %v was not closed", c.Access.Identity, tick.At)
	}
	late.Release()
}
