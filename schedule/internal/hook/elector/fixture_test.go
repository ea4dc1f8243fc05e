package elector_test

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/hook/elector"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/fleettest"
)

type options = []schedule.ElectorOption

// A fleet has the nodes of one service.
type fleet struct {
	*testing.T
	nodes  *redlocktest.Quorum
	record ticktest.Record
	began  time.Time
}

func newFleet(t *testing.T, nodes int) *fleet {
	t.Helper()
	return &fleet{T: t, nodes: fleettest.Nodes(t, nodes), began: time.Now()}
}

func (f *fleet) client(name string, ahead time.Duration) *redlock.Client {
	f.Helper()
	return fleettest.Client(f.T, f.nodes, name, ahead)
}

// sleepUntil waits until the given offset from the minute in which the fleet started.
func (f *fleet) sleepUntil(since time.Duration) {
	time.Sleep(time.Until(f.began.Truncate(time.Minute).Add(since)))
}

// A candidate is an Elector without a gocron scheduler.
type candidate struct {
	*schedule.Elector
	access backend.Access
}

// elector returns a candidate whose wall clock is ahead by the given duration.
func (f *fleet) elector(
	name string, ahead time.Duration, opts ...schedule.ElectorOption,
) candidate {
	f.Helper()
	c := f.client(name, ahead)
	e, err := schedule.NewElector(c, "cron", opts...)
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = e.Close() })
	return candidate{e, backend.Open(c)}
}

// startInner starts the implementation alone, with the default options.
func startInner(c *redlock.Client, onChange func(bool)) *elector.Elector {
	return elector.Start(backend.Open(c), "cron",
		elector.Config{TTL: redlock.DefaultTTL, Guard: schedule.DefaultGuard, OnChange: onChange})
}

// An election is a gocron program with one job, on three nodes. Its replicas share a log.
type election struct {
	*fleet
	opts    options
	config  redlock.Config
	when    func() gocron.JobDefinition
	jobOpts []gocron.JobOption
	slots   gocron.LimitMode // of a limit of one job at a time, if set
	locker  bool             // use AsLocker
	setup   time.Duration    // between NewElector and gocron's start
	log     logtest.Buffer
	runs    atomic.Int32
}

// inElection runs a subtest in a bubble. The job is due every minute.
func inElection(t *testing.T, name string, test func(*election)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			e := &election{fleet: newFleet(t, 3)}
			e.config.Logger = slog.New(slog.NewTextHandler(&e.log, nil))
			e.crontab("0 * * * * *")
			test(e)
		})
	})
}

func (e *election) crontab(text string) {
	e.when = func() gocron.JobDefinition { return gocron.CronJob(text, true) }
}

func (e *election) ok(err error) {
	if e.Helper(); err != nil {
		e.Fatal(err)
	}
}

// A contender is one replica of an election.
type contender struct {
	*schedule.Elector
	gocron.Scheduler
	client *redlock.Client
}

// join starts a replica, and waits a second.
func (e *election) join() (c contender) {
	var err error
	c.client, err = e.nodes.Client(e.config)
	e.ok(err)
	c.Elector, err = schedule.NewElector(c.client, "cron", e.opts...)
	e.ok(err)
	opts := []gocron.SchedulerOption{gocron.WithDistributedElector(c.Elector)}
	if e.locker {
		opts[0] = gocron.WithDistributedLocker(c.AsLocker())
	}
	if e.slots != 0 {
		opts = append(opts, gocron.WithLimitConcurrentJobs(1, e.slots))
	}
	c.Scheduler, err = gocron.NewScheduler(append(opts, gocron.WithLocation(time.UTC))...)
	e.ok(err)
	_, err = c.NewJob(e.when(), gocron.NewTask(func() { e.runs.Add(1) }), e.jobOpts...)
	e.ok(err)
	time.Sleep(e.setup)
	c.Start()
	e.Cleanup(func() { e.ok(errors.Join(c.Shutdown(), c.Close())) })
	time.Sleep(time.Second)
	return c
}

// keepLease gives a leader work under Term, so that it does not resign for a standby's tick.
func (f *fleet) keepLease(leader *schedule.Elector) {
	_, cancel := leader.Term(f.Context())
	cancel()
}

// joinAsWorker is join for a leader that has had work under Term.
func (e *election) joinAsWorker() contender {
	leader := e.join()
	e.keepLease(leader.Elector)
	return leader
}

// addOnce adds a job with one tick, and waits a second.
func (e *election) addOnce(c contender, at gocron.OneTimeJobStartAtOption) gocron.Job {
	job, err := c.NewJob(gocron.OneTimeJob(at), gocron.NewTask(func() { e.runs.Add(1) }))
	e.ok(err)
	time.Sleep(time.Second)
	return job
}

func (e *election) cut(c contender) {
	for _, n := range e.nodes.Nodes() {
		n.Cut(c.client)
	}
}

func (e *election) heal() {
	for _, n := range e.nodes.Nodes() {
		n.Heal()
	}
}

func (e *election) wipe(down time.Duration) { fleettest.RestartEmpty(e.nodes, down) }

// want checks the number of runs, and that the log has the text. An empty text means no warning.
func (e *election) want(runs int32, text string) {
	e.Helper()
	logged := len(e.log.Lines(text)) > 0
	if text == "" {
		logged = len(e.log.Lines("level=WARN")) == 0
	}
	if got := e.runs.Load(); got != runs || !logged {
		e.Errorf("%d runs, want %d and the warning %q; log: %q", got, runs, text, e.log.Lines(""))
	}
}

// inEachElection runs a subtest with gocron's hook for an elector, and with AsLocker.
func inEachElection(t *testing.T, name string, test func(*election)) {
	inElection(t, name, test)
	inElection(t, name+", as a locker", func(e *election) {
		e.locker = true
		test(e)
	})
}
