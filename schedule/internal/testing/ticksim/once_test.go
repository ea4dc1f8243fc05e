package ticksim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// TestExactlyOnce checks that each tick of WithExactlyOnce commits once, in order, whatever fails.
// It also checks the periods of rows under maintenance.
// Each seed runs on one node and on three. It takes the same environment variables as TestDeploys.
func TestExactlyOnce(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 5)
	var scenarios []*scenario
	for i := range seeds {
		for _, nodes := range []int{1, 3} {
			sc := newDeployScenario(first+i, false)
			sc.checkpointed, sc.nodes = true, nodes
			if !wholeDays() {
				sc.length = time.Duration(long.Size(20, 12)) * time.Minute
			}
			scenarios = append(scenarios, sc)
		}
	}
	simulateAll(t, scenarios)
}

const (
	databaseStream = 4000
	maxOnceSpread  = 3 * time.Minute
	// The intervals of the job of Add, and of the row.
	billEvery, reportEvery = 30 * time.Second, time.Minute
)

var errConnection = errors.New("the connection to the database broke")

// A database has the checkpoints, the rows and the committed work of a simulation.
type database struct {
	*cluster
	store   atomic.Pointer[checkpointtest.Store]
	periods *periodChecker
	rand    *rand.Rand // only runFaults uses it

	mu        sync.Mutex // guards the fields below
	spread    time.Duration
	reminders map[string]time.Time
	commits   map[string][]schedule.Tick // it has no unique key
	errs      []string
	loaded    map[string]bool // the jobs that may have a checkpoint
	maintenance
}

// runCheckpointed is the rest of scenario.run, once the nodes have started.
func (cl *cluster) runCheckpointed() []string {
	db := &database{cluster: cl, periods: newPeriodChecker(), rand: cl.rand(databaseStream),
		spread: time.Second, reminders: map[string]time.Time{}, commits: map[string][]schedule.Tick{},
		loaded: map[string]bool{}, maintenance: maintenance{every: time.Minute, since: cl.start,
			replaced: map[time.Duration]time.Time{},
			renames:  []time.Time{cl.start.Add(time.Minute).Truncate(time.Minute)}}}
	db.store.Store(checkpointtest.New())
	cl.database, cl.from = db, cl.start
	cl.outages = slices.DeleteFunc(cl.outages, func(f fault) bool { return f.to.After(db.end()) })
	for i := range cl.replicas {
		cl.members = append(cl.members, newReplica(cl, i, nil))
	}
	time.Sleep(time.Until(cl.start))
	var injectors sync.WaitGroup
	for _, r := range cl.members {
		injectors.Go(r.run)
	}
	injectors.Go(newNodeFaultInjector(cl).run)
	injectors.Go(db.runFaults)
	time.Sleep(cl.length)
	close(cl.over)
	injectors.Wait()
	db.endMaintenance()
	time.Sleep(maxOnceSpread) // until the last tick is due
	for end := time.Now().Add(maxSettleTime); db.violations() != nil && time.Now().Before(end); {
		time.Sleep(10 * time.Second)
	}
	time.Sleep(2 * time.Minute) // for a late second commit, and until all replicas have noticed
	var owing []string
	for _, r := range cl.members {
		for _, j := range r.current.sched.Jobs() {
			if !j.Owed.IsZero() {
				owing = append(owing, fmt.Sprintf("%s still shows %+v", r.current.name, j))
			}
		}
		r.current.redeploy()
	}
	cl.background.Wait()
	time.Sleep(time.Second) // until the last round trips have ended
	cl.trace.Records(cl.nodes...)
	for _, due := range db.dueTicks() {
		cl.counts.due.Add(int64(len(due)))
	}
	return append(db.violations(), owing...)
}

func (db *database) end() time.Time { return db.start.Add(db.length) }

// dueTicks returns the ticks that each job owes in the whole simulation.
func (db *database) dueTicks() map[string][]time.Time {
	db.mu.Lock()
	defer db.mu.Unlock()
	from, to := db.start.Add(-1), db.end().Add(-1)
	due := map[string][]time.Time{
		"bill": ticktest.Every(billEvery, from, to), "report": ticktest.Every(reportEvery, from, to),
	}
	for name, at := range db.reminders {
		due[name] = []time.Time{at}
	}
	return due
}

// violations compares the commits with the ticks. It excuses nothing.
func (db *database) violations() []string {
	due := db.dueTicks()
	db.mu.Lock()
	defer db.mu.Unlock()
	all := slices.Concat(db.errs, db.periodViolations())
	for job, want := range due {
		var got []time.Time
		for i, tick := range db.commits[job] {
			if i > 0 && !tick.Previous.Equal(db.commits[job][i-1].At) {
				all = append(all, fmt.Sprintf("%+v does not continue the previous period", tick))
			}
			if !tick.Manual {
				got = append(got, tick.At)
			}
		}
		if !slices.EqualFunc(got, want, time.Time.Equal) {
			all = append(all, fmt.Sprintf("%s has committed %v, want %v", job, got, want))
		}
	}
	return all
}

// runFaults adds faults that the other simulations must avoid, and edits the rows.
func (db *database) runFaults() {
	deployer := &deployer{cluster: db.cluster, rand: db.rand}
	hitReplica := func() {
		r := pick(db.rand, db.members...)
		db.background.Go(func() { db.runOn(r, r.injectFault) })
	}
	for !db.isOver() {
		db.mu.Lock()
		db.spread = pick(db.rand, time.Second, 20*time.Second, maxOnceSpread)
		if db.rand.IntN(3) == 0 {
			db.reminders[fmt.Sprint("remind:", len(db.reminders))] =
				time.Now().Add(between(db.rand, -time.Minute, time.Minute)).Truncate(time.Millisecond)
		}
		db.mu.Unlock()
		if db.rand.IntN(20) == 0 {
			deployer.stopAll()
		}
		pick(db.rand, hitReplica, hitReplica, db.wipeNodes, db.goDown, db.operate, db.failOver)()
		for range 2 {
			db.maintain()
			db.pause(between(db.rand, time.Second, 30*time.Second))
		}
	}
}

func (db *database) wipeNodes() {
	db.event("times when all nodes lost their data")
	for _, n := range db.nodes {
		n.RestartEmpty()
	}
}

func (db *database) goDown() {
	db.event("outages of the database")
	db.store.Load().Fail(errConnection)
	db.pause(between(db.rand, time.Second, time.Minute))
	db.store.Load().Fail(nil)
}

// operate makes a request that may fail, and must neither add nor drop a scheduled tick.
func (db *database) operate() {
	p, job := db.checker.liveProcess(), pick(db.rand, "bill", "report", "edited")
	if p == nil {
		return
	}
	db.event("requests of an operator")
	switch ctx := context.Background(); db.rand.IntN(3) {
	case 0:
		_ = schedule.Cancel(ctx, p.client, job)
	case 1:
		_, _ = schedule.Trigger(ctx, p.client, job)
	case 2:
		_, _ = schedule.Rerun(ctx, p.client, job, time.Now().Truncate(reportEvery))
	}
}

// A connection is one process's access to the database.
type connection struct{ *process }

// databaseOptions returns the options that connect the process to the database, if there is one.
func (p *process) databaseOptions() []schedule.Option {
	db := p.database
	if db == nil {
		return nil
	}
	missed := func(e schedule.TickEvent) {
		db.mu.Lock()
		defer db.mu.Unlock()
		if e.Tick.Job != "switched" {
			db.errs = append(db.errs, fmt.Sprintf("%s has reported %v", p.name, e.Err))
		}
	}
	log := slog.New(slog.NewMultiHandler(p.trace.Logger(p.name).Handler(), db.periods))
	return []schedule.Option{schedule.WithCheckpoints(connection{p}),
		schedule.WithLogger(log),
		schedule.WithSource(connection{p}.rows, 20*time.Second),
		schedule.WithObserver(&schedule.Observer{Missed: missed})}
}

// addBill adds the job of Add. Each process keeps the spread with which it has started.
func (c connection) addBill() {
	c.database.mu.Lock()
	j := c.periodic("bill", billEvery)
	c.database.mu.Unlock()
	if _, err := c.sched.Add(j.Name, j.When, j.Run, j.Options...); err != nil {
		panic(err)
	}
}

// periodic returns a job that ticks during the faults. The caller holds the database's mutex.
func (c connection) periodic(name string, every time.Duration) schedule.Job {
	return schedule.Job{Name: name, When: gocron.DurationJob(every), Run: c.work, Since: c.start,
		Options: []schedule.JobOption{schedule.WithExactlyOnce(), schedule.WithStartAt(c.start),
			schedule.WithStopAt(c.database.end()), schedule.WithSpread(c.database.spread)}}
}

func (c connection) rows(context.Context, ...string) ([]schedule.Job, error) {
	db := c.database
	db.mu.Lock()
	rows := append(c.maintainedRows(), c.periodic("report", reportEvery))
	for name, at := range db.reminders {
		rows = append(rows, schedule.Job{Name: name, Run: c.work,
			When:    gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at)),
			Options: []schedule.JobOption{schedule.WithExactlyOnce()}})
	}
	db.mu.Unlock()
	return rows, c.roundTrip()
}

// roundTrip waits for the network, and for the end of a freeze.
func (c connection) roundTrip() error {
	time.Sleep(1 + rand.N(c.maxDelay) + c.freezeDelay())
	if c.dead.Load() {
		return errConnection
	}
	return nil
}

// happens draws a fault with a chance of one in n, and counts it.
func (c connection) happens(n int, what string) bool {
	if c.isOver() || rand.N(n) > 0 {
		return false
	}
	c.event(what)
	return true
}

// work ignores the end of its context, so only the checkpoint keeps two replicas apart.
func (c connection) work(ctx context.Context, tick schedule.Tick) error {
	db := c.database
	err := checkpointtest.OnCommit(ctx, func() {
		c.trace.Printf(c.name, "commits %+v", tick)
		c.counts.ran.Add(1)
		db.mu.Lock()
		defer db.mu.Unlock()
		db.commits[tick.Job] = append(db.commits[tick.Job], tick)
	})
	time.Sleep(1 + rand.N(3*time.Second))
	switch {
	case c.happens(20, "runs that failed"):
		return errRunFailed
	case c.happens(50, "runs that panicked"):
		panic("the job has a bug")
	case c.happens(50, "crashes in a transaction"):
		c.crashAndRestart("crashed in a transaction")
	case c.happens(30, "freezes in a transaction"):
		c.freeze(time.Second + rand.N(time.Minute))
	}
	return errors.Join(err, c.roundTrip())
}

func (c connection) Load(
	ctx context.Context, initial map[string]schedule.Checkpoint,
) (map[string]schedule.Checkpoint, error) {
	c.database.mu.Lock()
	for job := range initial {
		c.database.loaded[job] = true
	}
	c.database.mu.Unlock()
	found, err := c.database.store.Load().Load(ctx, initial)
	return found, errors.Join(err, c.roundTrip())
}

func (c connection) Advance(
	ctx context.Context, job string, from, to schedule.Checkpoint, work func(context.Context) error,
) error {
	if c.happens(50, "freezes before a transaction") {
		c.freeze(time.Second + rand.N(time.Minute))
	}
	if err := c.roundTrip(); err != nil {
		return err
	}
	err := c.database.store.Load().Advance(context.WithoutCancel(ctx), job, from, to, work)
	switch {
	case err != nil:
		return err
	case c.happens(20, "lost answers to COMMIT"):
		return errConnection
	case c.happens(50, "crashes after COMMIT"):
		c.crashAndRestart("crashed after COMMIT")
	}
	return c.roundTrip()
}
