package control

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A fixture is a Follower and an operator's engine on three in-memory nodes, in virtual time.
type fixture struct {
	*testing.T
	nodes    *redlocktest.Quorum
	follower *Follower
	operator *jobstore.Store
}

func withFixture(t *testing.T, test func(*fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := redlocktest.Start(t, 3)
		open := func() backend.Access {
			client, err := nodes.Client(redlock.Config{})
			if err != nil {
				t.Fatal(err)
			}
			return backend.Open(client)
		}
		test(&fixture{t, nodes, NewFollower(open(), slog.New(slog.DiscardHandler)), open().Store})
	})
}

// write stores a record of the job "job".
func (f *fixture) write(kind jobscript.ControlKind, record jobscript.Control) jobscript.Control {
	f.Helper()
	record.Kind, record.Job, record.By = kind, "job", "operator"
	if errs, err := f.operator.WriteControls(f.Context(), record); err != nil || len(errs) > 0 {
		f.Fatal(errs, err)
	}
	return record
}

func (f *fixture) pause() jobscript.Control {
	now := time.Now()
	return f.write(jobscript.ControlPause,
		jobscript.Control{Version: now.UnixMicro(), Since: now.UnixMilli()})
}

func (f *fixture) restartEmpty() {
	for _, n := range f.nodes.Nodes() {
		n.Stop()
		n.StartEmpty()
	}
	time.Sleep(time.Second)
}

func (f *fixture) stored() records {
	nodes, _, _ := f.operator.ReadControls(f.Context())
	return nodes.Newest()
}

func TestCopyKeepsAPauseThatTheNodesHaveLost(t *testing.T) {
	withFixture(t, func(f *fixture) {
		pause := f.pause()
		f.follower.sync(f.Context())
		f.restartEmpty()
		if got := f.follower.Pause("job", jobscript.Pause{}); !got.InForce() {
			f.Errorf("before the repair: got %+v, want the pause of the copy", got)
		}
		f.follower.sync(f.Context())
		if got := f.stored()[pause.ControlKey]; got != pause {
			f.Errorf("after the repair: the nodes have %+v, want %+v", got, pause)
		}
	})
}

// The replica misses a Resume, and reaches the nodes again only after that record has expired.
func TestOutdatedCopyIsDropped(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.pause()
		f.follower.sync(f.Context())
		time.Sleep(time.Second)
		f.write(jobscript.ControlPause, jobscript.Control{Version: time.Now().UnixMicro(),
			Expires: time.Now().Add(jobcommand.ControlTTL).UnixMilli()})
		time.Sleep(jobcommand.ControlTTL + time.Hour)
		f.follower.sync(f.Context())
		if got := f.stored(); len(got) > 0 || f.follower.Pause("job", jobscript.Pause{}).InForce() {
			f.Errorf("the pause is back; the nodes have %+v", got)
		}
	})
}

// The replica misses a Resume, and so many others follow that the nodes evict its record.
func TestEvictedResumeDoesNotBringThePauseBack(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.pause()
		f.follower.sync(f.Context())
		for i := range 50 {
			time.Sleep(time.Second)
			resume := jobscript.Control{Kind: jobscript.ControlPause,
				Job: "job" + strings.Repeat("s", 400*i), Version: time.Now().UnixMicro(), Since: 1,
				Until: 2, Expires: time.Now().Add(jobcommand.ControlTTL).UnixMilli()}
			if errs, err := f.operator.WriteControls(f.Context(), resume); errs != nil {
				f.Fatal(errs, err)
			}
		}
		f.follower.sync(f.Context())
		if got := f.follower.Pause("job", jobscript.Pause{}); got != (jobscript.Pause{}) {
			f.Errorf("got %+v, want no record of the job", got)
		}
	})
}

// The nodes are slow, so the duration of a sync shows the number of its rounds.
func TestSyncWithoutChangesTakesOneRound(t *testing.T) {
	withFixture(t, func(f *fixture) {
		const delay = 10 * time.Millisecond
		f.pause()
		f.follower.sync(f.Context())
		for _, n := range f.nodes.Nodes() {
			n.Delay(delay)
		}
		measure := func(do func()) time.Duration {
			start := time.Now()
			do()
			return time.Since(start)
		}
		round := measure(func() { _, _, _ = f.operator.PollControls(f.Context()) })
		if took := measure(func() { f.follower.sync(f.Context()) }); took > round {
			f.Errorf("the sync took %v, want one round of %v", took, round)
		}
	})
}

// The test plants a record without a new stamp, so only a read of all records would find it.
func TestSyncAfterAnActionDoesNotReadOldRecords(t *testing.T) {
	t.Parallel()
	node, log := embedded.ForTest(t, 1)[0], slog.New(slog.DiscardHandler)
	client, err := redlock.New(redlock.Config{Addrs: []string{node.Addr()}, Logger: log,
		TTL: time.Minute, NodeTimeout: time.Minute / 4})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	access := backend.Open(client)
	f := &fixture{T: t, follower: NewFollower(access, log), operator: access.Store}
	f.write(jobscript.ControlCancel, jobscript.Control{Version: 1})
	f.follower.sync(t.Context())
	node.Redis().HSet(keyspace.Control, "pause 0 old",
		jobscript.Control{Version: 1, Since: 1}.Value())
	pause := f.pause()
	f.follower.sync(t.Context())
	if got := f.follower.all(); len(got) != 2 || got[pause.ControlKey] != pause {
		t.Errorf("got %+v, want only the cancel record and the pause", got)
	}
}

func TestRequestIsOfferedUntilItIsTakenOrExpires(t *testing.T) {
	for name, take := range map[string]bool{"taken": true, "expired": false} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(f *fixture) {
				var offers atomic.Int64
				defer f.follower.Start(Host{Serve: func(jobscript.Control) bool {
					offers.Add(1)
					return take
				}})()
				offersWithin := func(d time.Duration) int64 { time.Sleep(d); return offers.Swap(0) }
				time.Sleep(time.Second)
				now := time.Now()
				f.write(jobscript.ControlRun, jobscript.Control{At: now.UnixMilli(), Attempt: 1,
					Version: now.UnixMicro(), Expires: now.Add(25 * time.Second).UnixMilli()})
				if n := offersWithin(time.Second); n == 0 || (take && n > 1) {
					f.Errorf("got %d offers within a second", n)
				}
				if n := offersWithin(24 * time.Second); (n == 0) != take {
					f.Errorf("got %d further offers before the deadline", n)
				}
				if n := offersWithin(time.Minute); n > 0 {
					f.Errorf("got %d offers after the deadline", n)
				}
			})
		})
	}
}

func TestTrackCancelsARunThatIsAlreadyCovered(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.write(jobscript.ControlCancel, jobscript.Control{Version: 7,
			Expires: time.Now().Add(time.Hour).UnixMilli()})
		f.follower.sync(f.Context())
		for _, c := range []struct {
			job   string
			token uint64
			want  bool
		}{{"job", 7, true}, {"job", 8, false}, {"other", 7, false}} {
			ctx, cancel := context.WithCancelCause(f.Context())
			f.follower.Track(c.job, c.token, cancel)()
			if got := errors.Is(context.Cause(ctx), ErrRunCanceled); got != c.want ||
				f.follower.Canceled(c.job, c.token, jobscript.Control{}) != c.want {
				f.Errorf("%+v: got the cause %v", c, context.Cause(ctx))
			}
		}
	})
}
