package once_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

var errBroken = errors.New("broken")

type (
	runFunc  = func(context.Context, schedule.Tick) error
	workFunc = func(context.Context) error
)

// minute returns a time in minutes after the start of a synctest bubble.
func minute(n float64) time.Time {
	return time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(n * float64(time.Minute)))
}

func until(n float64) { synctest.Sleep(time.Until(minute(n))) }

// A service is one node, a database and replicas, in virtual time. It is their CheckpointStore.
type service struct {
	*testing.T
	nodes    *redlocktest.Quorum
	operator *redlock.Client
	store    atomic.Pointer[checkpointtest.Store]
	replicas []*schedule.Scheduler
	clients  []*redlock.Client // of the replicas that start has started

	// Tests set these before the first replica starts.
	pool    chan struct{} // the connections; nil: no limit
	hook    func(ctx context.Context, job string, advance func() error) error
	options []schedule.Option
	slowBy  time.Duration  // of each Load
	node    *fakenode.Node // replaces nodes; see useFakeNode
	ttl     time.Duration  // 0: the default

	loads, lookups, transactions atomic.Int64

	mu             sync.Mutex // guards the fields below
	added, rows    map[string]schedule.Job
	calls, commits map[string][]schedule.Tick
	log            strings.Builder
}

func inBubble(t *testing.T, test func(*service)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &service{T: t, nodes: redlocktest.Start(t, 1),
			added: map[string]schedule.Job{}, rows: map[string]schedule.Job{},
			calls: map[string][]schedule.Tick{}, commits: map[string][]schedule.Tick{}}
		s.store.Store(checkpointtest.New())
		s.operator = s.client()
		defer s.stop()
		time.Sleep(time.Second)
		test(s)
	})
}

func (s *service) must(err error) {
	if s.Helper(); err != nil {
		s.Fatal(err)
	}
}

// useFakeNode gives the service a node that counts its commands, and can refuse single scripts. It
// returns at minute 0.5, when that node votes.
func (s *service) useFakeNode() {
	s.node = fakenode.New("fake:1")
	s.operator = s.client()
	_, _ = s.operator.TryLock(s.Context(), "first") // it starts the quarantine
	until(0.5)
}

func (s *service) client() *redlock.Client {
	if s.node != nil {
		c, _ := s.clientOn(fmt.Sprint("web-", len(s.replicas)), []*fakenode.Node{s.node})
		return c
	}
	c, err := s.nodes.Client(redlock.Config{Identity: fmt.Sprint("web-", len(s.replicas)),
		TTL: s.ttl, Logger: slog.New(slog.NewTextHandler(s, nil))})
	s.must(err)
	return c
}

// start starts n replicas, and returns the last.
func (s *service) start(n int) *schedule.Scheduler {
	for range n {
		c := s.client()
		r, err := schedule.New(c, append(s.options, schedule.WithCheckpoints(s),
			schedule.WithSource(s.source, time.Hour))...)
		s.must(err)
		for _, j := range s.added {
			_, err := r.Add(j.Name, j.When, j.Run, j.Options...)
			s.must(err)
		}
		r.Start()
		s.replicas, s.clients = append(s.replicas, r), append(s.clients, c)
	}
	return s.replicas[len(s.replicas)-1]
}

// stop stops all replicas, and cancels their runs.
func (s *service) stop() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for _, r := range s.replicas {
		_ = r.Shutdown(ctx)
	}
}

// define puts a job with WithExactlyOnce into s.added or s.rows. run may be nil.
func (s *service) define(
	in map[string]schedule.Job, name string, when gocron.JobDefinition, run runFunc,
	opts ...schedule.JobOption,
) {
	record := func(all map[string][]schedule.Tick, tick schedule.Tick) {
		s.mu.Lock()
		defer s.mu.Unlock()
		all[name] = append(all[name], tick)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	in[name] = schedule.Job{Name: name, When: when, Since: time.Now(),
		Options: append(opts, schedule.WithExactlyOnce()),
		Run: func(ctx context.Context, tick schedule.Tick) error {
			record(s.calls, tick)
			if checkpointtest.OnCommit(ctx, func() { record(s.commits, tick) }) != nil {
				record(s.commits, tick) // the test has removed the option
			}
			if run == nil {
				return nil
			}
			return run(ctx, tick)
		}}
}

func every(minutes time.Duration) gocron.JobDefinition {
	return gocron.DurationJob(minutes * time.Minute)
}

func onceAt(n float64) gocron.JobDefinition {
	return gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(n)))
}

func takes(d time.Duration, err error) runFunc {
	return func(ctx context.Context, _ schedule.Tick) error { clock.Sleep(ctx, d); return err }
}

func (s *service) callsOf(job string) []schedule.Tick {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[job]
}

// wantCommits checks the minutes of the scheduled ticks that have committed, and their order.
func (s *service) wantCommits(job string, want ...float64) {
	s.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	var got []float64
	for _, tick := range s.commits[job] {
		if !tick.Manual {
			got = append(got, tick.At.Sub(minute(0)).Minutes())
		}
	}
	if !slices.Equal(got, want) {
		s.Fatalf("%s: got commits at the minutes %v, want %v", job, got, want)
	}
}

// A period is the time that a tick covers, in minutes.
type period struct{ from, to float64 }

// plainRun stands for a run without WithExactlyOnce, whose tick has no Previous.
func plainRun(at float64) period { return period{from: math.Inf(-1), to: at} }

func (p period) String() string {
	if p == plainRun(p.to) {
		return fmt.Sprintf("(a plain run at %v)", p.to)
	}
	return fmt.Sprintf("(%v to %v)", p.from, p.to)
}

// wantPeriods checks the periods that have committed, in order.
func (s *service) wantPeriods(job string, want []period) {
	s.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	var got []period
	for _, tick := range s.commits[job] {
		p := plainRun(tick.At.Sub(minute(0)).Minutes())
		if !tick.Previous.IsZero() {
			p.from = tick.Previous.Sub(minute(0)).Minutes()
		}
		got = append(got, p)
	}
	if !slices.Equal(got, want) {
		s.Errorf("%s: got the periods %v, want %v, in minutes; the log:\n%s", job, got, want, &s.log)
	}
}

// Write receives the log of all replicas.
func (s *service) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

// wantLog checks how many lines of the log match a regular expression.
func (s *service) wantLog(want int, pattern string) {
	s.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := len(regexp.MustCompile(pattern).FindAllString(s.log.String(), -1)); got != want {
		s.Errorf("got %d lines with %q, want %d:\n%s", got, pattern, want, &s.log)
	}
}

// deploy replaces all replicas with a new one.
func (s *service) deploy() *schedule.Scheduler {
	s.stop()
	return s.start(1)
}

// wipe restarts the node without its data.
func (s *service) wipe() { s.nodes.Node(0).Stop(); s.nodes.Node(0).StartEmpty() }

// definePlain adds a job without WithExactlyOnce.
func (s *service) definePlain(
	name string, when gocron.JobDefinition, opts ...schedule.JobOption,
) {
	s.define(s.added, name, when, nil)
	j := s.added[name]
	j.Options = opts
	s.added[name] = j
}

// putRow stores the row "bill" with a new Since, or deletes it if when is nil.
func (s *service) putRow(when gocron.JobDefinition) {
	if when != nil {
		s.define(s.rows, "bill", when, nil)
	} else {
		s.mu.Lock()
		delete(s.rows, "bill")
		s.mu.Unlock()
	}
	s.must(schedule.Refresh(s.Context(), s.operator))
}

// putRowWith stores the row "bill" with the given Since and options.
func (s *service) putRowWith(
	when gocron.JobDefinition, since time.Time, opts ...schedule.JobOption,
) {
	s.define(s.rows, "bill", when, nil, opts...)
	s.editRow(func(row *schedule.Job) { row.Since = since })
	s.must(schedule.Refresh(s.Context(), s.operator))
}

// putPlainRow stores the row "bill" with a new Since, and without WithExactlyOnce.
func (s *service) putPlainRow(when gocron.JobDefinition) {
	s.define(s.rows, "bill", when, nil)
	s.editRow(func(row *schedule.Job) { row.Options = nil })
	s.must(schedule.Refresh(s.Context(), s.operator))
}

// add adds the job "bill" to a running replica.
func (s *service) add(r *schedule.Scheduler) gocron.Job {
	j := s.added["bill"]
	added, err := r.Add(j.Name, j.When, j.Run, j.Options...)
	s.must(err)
	return added
}

func (s *service) pause()  { s.must(schedule.Pause(s.Context(), s.operator, "bill", "")) }
func (s *service) resume() { s.must(schedule.Resume(s.Context(), s.operator, "bill")) }

// setCheckpoint stores the checkpoint of "bill".
func (s *service) setCheckpoint(done, next float64) {
	s.store.Load().Set("bill", schedule.Checkpoint{Done: minute(done), Next: minute(next)})
}

// before calls f right before the n-th transaction, so that no idle load can find its effect first.
// Replicas may be running.
func (s *service) before(n int64, f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = func(_ context.Context, _ string, advance func() error) error {
		if s.transactions.Load() == n {
			f()
		}
		return advance()
	}
}

// backfill sets the checkpoint of "bill" as the guide does.
func (s *service) backfill(after float64) {
	s.store.Load().Set("bill",
		schedule.Checkpoint{Done: minute(after), Next: minute(after).Add(time.Millisecond)})
}

// query counts a call of the database, and holds a connection during it.
func (s *service) query(ctx context.Context, count *atomic.Int64, f func() error) error {
	if count.Add(1); s.pool != nil {
		select {
		case s.pool <- struct{}{}:
			defer func() { <-s.pool }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	clock.Sleep(ctx, time.Millisecond)
	return f()
}

func (s *service) source(ctx context.Context, names ...string) (jobs []schedule.Job, err error) {
	err = s.query(ctx, &s.lookups, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(names) == 0 {
			jobs = slices.Collect(maps.Values(s.rows))
		}
		for _, name := range names {
			if j, ok := s.rows[name]; ok {
				jobs = append(jobs, j)
			}
		}
		return nil
	})
	return jobs, err
}

func (s *service) Load(
	ctx context.Context, initial map[string]schedule.Checkpoint,
) (found map[string]schedule.Checkpoint, err error) {
	if len(initial) > 500 {
		s.Errorf("got a Load of %d jobs, want at most 500", len(initial))
	}
	err = s.query(ctx, &s.loads, func() error {
		clock.Sleep(ctx, s.slowBy)
		found, err = s.store.Load().Load(ctx, initial)
		return err
	})
	return found, err
}

func (s *service) Advance(
	ctx context.Context, job string, from, to schedule.Checkpoint, work workFunc,
) error {
	advance := func() error { return s.store.Load().Advance(ctx, job, from, to, work) }
	s.mu.Lock()
	hook := s.hook
	s.mu.Unlock()
	if hook == nil {
		return s.query(ctx, &s.transactions, advance)
	}
	return s.query(ctx, &s.transactions, func() error { return hook(ctx, job, advance) })
}

func (s *service) MaxTransactions() int { return min(cap(s.pool), max(cap(s.pool)-1, 1)) }
