package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A burstCase is one configuration for measuring a burst of ticks: all replicas have the same jobs,
// and all jobs are due at the same time.
type burstCase struct{ replicas, jobs int }

// A burstSample is the result of one library in one round.
type burstSample struct {
	last     time.Duration // from the scheduled time to the start of the last run
	p50      time.Duration // the same, for the median run
	commands float64       // per tick, on all nodes
	winner   float64       // if there is one job: commands of the replica that ran it
	loser    float64       // if there is one job: mean commands of the other replicas
	minRuns  int           // on any one replica; with maxRuns, this shows fairness
	maxRuns  int
	missing  int // jobs that did not run
	repeated int // runs after the first of a job
}

// A burstResult holds all rounds of one library in one case.
type burstResult struct {
	params  burstCase
	name    string
	samples []burstSample
}

// A burstLibrary is a library that decides which replica of gocron runs a tick.
type burstLibrary struct {
	name          string
	plainCommands []string      // see peers.Library
	patience      time.Duration // from the scheduled time until a job that has not run is missing

	// newReplica creates a replica with its own connections. If counted is true, its Redis clients
	// count the commands that they send.
	newReplica func(addrs []string, counted bool) (*burstReplica, error)
}

// burstLibraries returns the compared libraries, starting with quorumlock.
func burstLibraries() []burstLibrary {
	return []burstLibrary{
		{name: ourName, patience: burstGrace, newReplica: newOurReplica},
		// Each replica makes one attempt, which times out after 0.4 s.
		{name: peers.GocronName, plainCommands: []string{"set"}, patience: 6 * time.Second,
			newReplica: newGocronReplica},
	}
}

// measureBursts measures all cases. In each round, the libraries run back to back.
func (r *results) measureBursts(ctx context.Context, c *cluster, progress progressFunc) error {
	libs := burstLibraries()
	for _, params := range r.suite.bursts {
		for _, lib := range libs {
			r.bursts = append(r.bursts, burstResult{params: params, name: lib.name})
		}
	}
	for round := range r.suite.burstRounds {
		for i := range r.bursts {
			b := &r.bursts[i]
			label := fmt.Sprintf("%d replicas, %d jobs, %s", b.params.replicas, b.params.jobs,
				b.name)
			sample, err := b.params.measure(ctx, c.nodes(), &libs[i%len(libs)], round)
			if err != nil {
				return fmt.Errorf("%s: %w", label, err)
			}
			b.samples = append(b.samples, sample)
			progress("jobs due at once, round %d of %d: %s", round+1, r.suite.burstRounds, label)
		}
	}
	return nil
}

const (
	// burstGrace is how long after the scheduled time a run may still start.
	burstGrace = 30 * time.Second
	// burstRunTime is the duration of each run. gocron-redis-lock unlocks when the run ends, so
	// a shorter run would release the lock before the other replicas ask for it.
	burstRunTime = 100 * time.Millisecond
)

// measure starts the replicas, waits for one scheduled time, and records which jobs they run.
func (c burstCase) measure(
	ctx context.Context, nodes redisproc.Nodes, lib *burstLibrary, round int,
) (r burstSample, err error) {
	runs := newRunTally(c.replicas, c.jobs)
	var replicas []*burstReplica
	defer func() {
		for _, replica := range replicas {
			err = errors.Join(err, replica.close())
		}
	}()
	for range c.replicas {
		replica, err := lib.newReplica(nodes.Addrs(), c.jobs == 1)
		if err != nil {
			return r, err
		}
		replicas = append(replicas, replica)
	}
	prefix := fmt.Sprintf("%s/tick/%d/%d/%d", lib.name, c.replicas, c.jobs, round)
	at, err := c.prepare(replicas, runs, prefix)
	if err != nil {
		return r, err
	}
	sleep.For(ctx, time.Until(at.Add(-200*time.Millisecond)))
	if err := resetCommandStats(ctx, nodes); err != nil {
		return r, err
	}
	for _, replica := range replicas {
		replica.sent.commands.Store(0)
	}
	waiting, cancel := context.WithDeadline(ctx, at.Add(lib.patience))
	defer cancel()
	select {
	case <-runs.complete:
	case <-waiting.Done():
	}
	sleep.For(ctx, burstRunTime+10*settleTime) // until the losers' requests and the releases arrive
	counted, err := readCommandStats(ctx, nodes)
	if err := errors.Join(err, ctx.Err()); err != nil {
		return r, err
	}
	r = runs.sample()
	r.commands = float64(counted.sent(lib.plainCommands)) / float64(c.jobs)
	if c.jobs == 1 {
		r.winner, r.loser = runs.commandsPerReplica(replicas)
	}
	return r, nil
}

// prepare picks a scheduled time, adds the jobs to all replicas and starts them. The time must be
// chosen in advance, so prepare fails if adding the jobs takes too long.
func (c burstCase) prepare(
	replicas []*burstReplica, runs *runTally, prefix string,
) (at time.Time, err error) {
	lead := 3*time.Second + time.Duration(c.replicas*c.jobs)*time.Millisecond
	at = time.Now().UTC().Add(lead).Truncate(time.Second).Add(time.Second)
	crontab := fmt.Sprintf("%d %d %d * * *", at.Second(), at.Minute(), at.Hour())
	errs := make([]error, len(replicas))
	var wg sync.WaitGroup
	for i, replica := range replicas {
		wg.Go(func() {
			for job := range c.jobs {
				name := fmt.Sprintf("%s/%d", prefix, job)
				// gocron modifies a definition, so each job needs its own.
				errs[i] = replica.add(name, gocron.CronJob(crontab, true), func() {
					runs.add(i, name, time.Since(at))
					time.Sleep(burstRunTime)
				})
				if errs[i] != nil {
					return
				}
			}
			replica.start()
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return at, err
	}
	if left := time.Until(at); left < 500*time.Millisecond {
		return at, fmt.Errorf("the schedulers were ready only %v before the scheduled time: is the"+
			" machine busy with something else?", left)
	}
	return at, nil
}

// A burstReplica stands for one process of a service.
type burstReplica struct {
	sent  commandCounter
	add   func(job string, when gocron.JobDefinition, run func()) error
	start func()
	stop  []func(context.Context) error // called in this order
}

// newOurReplica creates a replica with a schedule.Scheduler. Unless counted is true, redlock
// opens its own connections.
func newOurReplica(addrs []string, counted bool) (r *burstReplica, err error) {
	r = &burstReplica{}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.close())
		}
	}()
	cfg := redlock.Config{Logger: slog.New(slog.DiscardHandler)}
	if counted {
		cfg.Clients = peers.DialAll(addrs, nil)
		for _, c := range cfg.Clients {
			c.AddHook(&r.sent)
		}
		r.addCleanup(func(context.Context) error { return peers.CloseAll(cfg.Clients) })
	} else {
		cfg.Addrs = addrs
	}
	client, err := redlock.New(cfg)
	if err != nil {
		return r, err
	}
	r.addCleanup(func(context.Context) error { return client.Close() })
	scheduler, err := schedule.New(client, schedule.WithLocation(time.UTC))
	if err != nil {
		return r, err
	}
	r.addCleanup(scheduler.Shutdown)
	r.start = scheduler.Start
	r.add = func(job string, when gocron.JobDefinition, run func()) error {
		_, err := scheduler.Add(job, when,
			func(context.Context, schedule.Tick) error { run(); return nil },
			schedule.WithOverlap(schedule.OverlapAllow), schedule.WithGrace(burstGrace))
		return err
	}
	return r, nil
}

// newGocronReplica creates a replica with a gocron scheduler and gocron-redis-lock.
func newGocronReplica(addrs []string, counted bool) (r *burstReplica, err error) {
	r = &burstReplica{}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.close())
		}
	}()
	own := redis.NewClient(&redis.Options{Addr: addrs[0]})
	if counted {
		own.AddHook(&r.sent)
	}
	g, err := peers.NewGocron(own)
	if err != nil {
		return r, err
	}
	r.addCleanup(func(context.Context) error { return g.Close() })
	scheduler, err := gocron.NewScheduler(gocron.WithLocation(time.UTC),
		gocron.WithDistributedLocker(g.Locker))
	if err != nil {
		return r, err
	}
	r.addCleanup(func(context.Context) error { return scheduler.Shutdown() })
	r.start = scheduler.Start
	r.add = func(job string, when gocron.JobDefinition, run func()) error {
		_, err := scheduler.NewJob(when, gocron.NewTask(run), gocron.WithName(job))
		return err
	}
	return r, nil
}

// addCleanup registers a cleanup. Cleanups run in reverse order of registration.
func (r *burstReplica) addCleanup(stop func(context.Context) error) {
	r.stop = slices.Insert(r.stop, 0, stop)
}

func (r *burstReplica) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var errs []error
	for _, stop := range r.stop {
		errs = append(errs, stop(ctx))
	}
	return errors.Join(errs...)
}

// A commandCounter is a go-redis hook that counts the commands sent.
type commandCounter struct{ commands atomic.Int64 }

// DialHook counts nothing.
func (a *commandCounter) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessHook counts a command.
func (a *commandCounter) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		a.commands.Add(1)
		return next(ctx, cmd)
	}
}

// ProcessPipelineHook counts the commands of a pipeline.
func (a *commandCounter) ProcessPipelineHook(
	next redis.ProcessPipelineHook,
) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		a.commands.Add(int64(len(cmds)))
		return next(ctx, cmds)
	}
}

// A runTally records the runs of one round.
type runTally struct {
	complete chan struct{} // closed when all jobs have run

	mu   sync.Mutex // guards the fields below
	jobs int
	ran  map[string]int // by job
	wins []int          // by replica
	late []time.Duration
}

func newRunTally(replicas, jobs int) *runTally {
	return &runTally{complete: make(chan struct{}), jobs: jobs, ran: map[string]int{},
		wins: make([]int, replicas)}
}

// add records that a replica started a job, late after its scheduled time.
func (t *runTally) add(replica int, job string, late time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wins[replica]++
	t.late = append(t.late, late)
	t.ran[job]++
	if t.ran[job] == 1 && len(t.ran) == t.jobs {
		close(t.complete)
	}
}

// commandsPerReplica returns the mean number of commands of the replicas that ran the only job,
// and of the other replicas. There are several winners if the job was repeated.
func (t *runTally) commandsPerReplica(replicas []*burstReplica) (winner, loser float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	winners := 0
	for i, replica := range replicas {
		n := float64(replica.sent.commands.Load())
		if t.wins[i] > 0 {
			winners++
			winner += n
		} else {
			loser += n
		}
	}
	return winner / max(float64(winners), 1), loser / max(float64(len(replicas)-winners), 1)
}

func (t *runTally) sample() burstSample {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := burstSample{p50: stats.Median(t.late), missing: t.jobs - len(t.ran),
		minRuns: slices.Min(t.wins), maxRuns: slices.Max(t.wins)}
	if len(t.late) > 0 {
		s.last = slices.Max(t.late)
	}
	s.repeated = len(t.late) - len(t.ran)
	return s
}

// quantile returns a quantile of the runs' delays.
func (t *runTally) quantile(q float64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return stats.Quantile(t.late, q)
}
