package ticksim

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/schedule"
)

// TestTable checks the guarantees for jobs from a table that is edited during faults and deploys.
// It takes the same environment variables as TestDeploys.
func TestTable(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 2)
	var scenarios []*scenario
	for i := range seeds {
		sc := newDeployScenario(first+i, wholeDays())
		sc.sourced, sc.length = true, sc.length/time.Duration(long.Size(1, 5))
		sc.waiting = sc.seed%5 == 2
		scenarios = append(scenarios, sc)
	}
	got := simulateAll(t, scenarios)
	if seeds >= 10 && (got.caughtUp.Load() == 0 || got.attempts.Load() == 0 ||
		got.reported.Load() == 0) {
		t.Error("want ticks that were caught up, were retried, and were reported")
	}
}

// rowNames lists the rows of the table. The first three have the intervals of changingJobs.
var rowNames = []string{"often", "sometimes", "seldom", "reminder-1", "reminder-2", outageRow}

// outageRow is the last row. Only a power cut edits it.
const outageRow = "reminder-3"

// kathmandu is 5:45 ahead of UTC, so it moves the ticks of most crontabs.
var kathmandu, _ = time.LoadLocation("Asia/Kathmandu")

// A row is one version of a row of the table. Its jobConfig has no ticks before since.
type row struct {
	jobConfig
	times
	shift     time.Duration // of the ticks from the multiples of the interval
	offset    time.Duration // the part of shift that comes from the spread
	state     string        // "", or why the row has no job: one of rowFaults
	since     time.Time     // when the row got its times, or became valid
	noSince   bool          // the source returns no Since
	from, to  time.Time     // when it was current; to is zero until the next edit
	refreshed time.Time     // when Refresh succeeded after the edit; zero if it did not
}

// times holds what determines the ticks of a row.
type times struct {
	interval, spread time.Duration
	zoned            bool
	stop             time.Time // of WithStopAt; after the simulation, or zero
	once             time.Time // of a reminder
}

var rowFaults = []string{"deleted", "deleted", "deleted", "bad crontab", "duplicate"}

// A table is the application's database. It keeps every version of each row, for the checks.
type table struct {
	*cluster
	rand   *rand.Rand    // only the editor uses it
	reload time.Duration // the interval of WithSource
	slots  int           // of WithConcurrency; 0 for no limit
	faults []fault       // when the table fails or is slow

	powerCut atomic.Bool // the nodes are down, or do not vote yet

	mu   sync.Mutex // guards the fields below, and the times of the rows
	rows map[string][]*row
	read map[*process]map[string]*row // the newest version that each process has received
}

func newTable(cl *cluster) *table {
	r := cl.rand(tableStream)
	tb := &table{cluster: cl, rand: r, reload: pick(r, 20*time.Second, 3*time.Minute),
		slots: []int{2, 0, 0, 0, 1, 0}[cl.seed%6],
		rows:  make(map[string][]*row), read: make(map[*process]map[string]*row)}
	for at, end := cl.start, cl.start.Add(cl.length-coolDown); ; {
		from := at.Add(between(r, time.Minute, 12*time.Minute))
		if at = from.Add(between(r, 10*time.Second, 3*time.Minute)); at.After(end) {
			return tb
		}
		what := pick(r, "fails", "panics", "hangs", "is slow", "is slow", "is slow")
		tb.faults = append(tb.faults, fault{from: from, to: at, what: what})
	}
}

// faultNow returns the name of the table's current fault, or "".
func (tb *table) faultNow() string {
	for _, s := range tb.faults {
		if during([]fault{s}, time.Now(), time.Now()) {
			return s.what
		}
	}
	return ""
}

// runDeploys replaces, adds and crashes processes until the faults are over.
func (tb *table) runDeploys() {
	d := newDeployer(tb.cluster)
	crash := func() { d.crashRunOf(pick(d.rand, rowNames[:3]...)) }
	for d.pause(time.Minute); !d.isOver(); d.pause(between(d.rand, 10*time.Second, 7*time.Minute)) {
		pick(d.rand, d.deploy, d.canary, d.stopAll, crash, crash, crash)()
	}
}

// runEdits edits rows until the faults are over. Many edits come just before a tick, and more come
// while answers are slow.
func (tb *table) runEdits() {
	for i := 0; !tb.isOver(); i++ {
		if i < len(rowNames) {
			tb.store(row{name: rowNames[i], settings: randomSettings(tb.rand),
				times: tb.randomTimes(i), noSince: i == int(tb.seed%7)}, "added")
			continue
		}
		for n := tb.rand.IntN(12); n >= 0 && !tb.isOver(); n-- {
			if tb.pause(between(tb.rand, time.Second, 20*time.Second)); tb.faultNow() == "is slow" {
				break
			}
		}
		index := tb.rand.IntN(len(rowNames) - 1)
		old := tb.current(rowNames[index])
		if next := old.due(time.Now(), time.Now().Add(time.Minute)); len(next) > 0 {
			tb.pause(time.Until(next[0]) + between(tb.rand, -25*time.Second, 5*time.Second))
		}
		tb.edit(*old, index)
		if tb.rand.IntN(4) == 0 {
			tb.pause(between(tb.rand, 0, time.Minute))
			tb.store(*old, "changed back")
		}
	}
}

// edit makes one random change to a row.
func (tb *table) edit(r row, index int) {
	switch kind := tb.rand.IntN(5); {
	case r.state != "":
		r.state, r.times = "", tb.randomTimes(index)
		tb.store(r, "added")
	case kind == 0:
		r.state = pick(tb.rand, rowFaults...)
		tb.store(r, r.state)
	case kind == 1:
		r.settings = randomSettings(tb.rand)
		tb.store(r, "new options")
	case kind == 2 && r.interval > 0:
		r.stop, r.spread = time.Now().AddDate(0, 1, 0), pick(tb.rand, r.spread, 30*time.Second-r.spread)
		tb.store(r, "the same periods")
	default:
		r.times = tb.randomTimes(index)
		tb.store(r, "rescheduled")
	}
}

// randomTimes returns times for a row. A reminder may be due already.
func (tb *table) randomTimes(index int) times {
	if strings.HasPrefix(rowNames[index], "reminder") {
		in := between(tb.rand, -time.Minute, 4*time.Minute)
		return times{once: latest(tb.start, time.Now().Add(in)).Truncate(time.Second).UTC()}
	}
	every := pick(tb.rand, changingJobs[index].intervals...)
	return times{interval: every, spread: pick(tb.rand, 0, 0, 30*time.Second),
		zoned: every%time.Minute == 0 && time.Hour%every == 0 && tb.rand.IntN(2) == 0}
}

func (tb *table) current(name string) *row {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return tb.rows[name][len(tb.rows[name])-1]
}

// put makes r the current version of its row.
func (tb *table) put(r row, what string) *row {
	tb.mu.Lock()
	r.since, r.from, r.to, r.refreshed = time.Now(), time.Now(), time.Time{}, time.Time{}
	if all := tb.rows[r.name]; len(all) > 0 {
		old := all[len(all)-1]
		if old.to = r.from; old.state == "" && old.times == r.times {
			r.since = old.since
		}
	}
	if (tb.waiting || r.interval == 0) && r.overlap == schedule.OverlapSkip && r.history > 0 {
		r.overlap = schedule.OverlapWait
	}
	r.setTicks()
	tb.rows[r.name] = append(tb.rows[r.name], &r)
	tb.mu.Unlock()
	tb.counts.reason("edit: " + what)
	tb.trace.Printf("table", "edit: %s: %v", what, &r)
	return &r
}

// store calls put, and sometimes Refresh.
func (tb *table) store(version row, what string) {
	r := tb.put(version, what)
	if p := tb.checker.liveProcess(); tb.rand.IntN(2) == 0 && p != nil {
		err := schedule.Refresh(context.Background(), p.client)
		if tb.trace.Printf(p.name, "has called Refresh: %v", err); err == nil {
			r.refreshed = time.Now()
		}
	}
}

func (r *row) String() string {
	return fmt.Sprintf("%s %s from %s: every %v, spread %v, zoned %v, once %s, no Since %v, %+v",
		r.name, r.state, r.from.UTC().Format(clockTime), r.interval, r.spread, r.zoned,
		r.once.Format(clockTime), r.noSince, r.settings)
}

// setTicks computes the jobConfig of the row from its times, without the product's help.
func (r *row) setTicks() {
	grid, shift := newJobConfig(r.name, r.interval, r.settings), time.Duration(0)
	if sum := sha256.Sum256([]byte(r.name)); r.spread > 0 {
		shift = time.Duration(binary.BigEndian.Uint64(sum[:])%uint64(r.spread.Seconds())) * time.Second
	}
	r.jobConfig, r.offset = grid, shift
	switch {
	case r.interval == 0:
		r.when = func() gocron.JobDefinition {
			return gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(r.once))
		}
	case r.zoned:
		shift -= 45 * time.Minute
		r.when = func() gocron.JobDefinition {
			return gocron.CronJob(fmt.Sprintf("*/%d * * * *", r.interval/time.Minute), false)
		}
	}
	r.shift = shift
	r.due = func(from, to time.Time) (all []time.Time) {
		if r.state == "" && r.once.After(from) && !r.once.After(to) {
			all = append(all, r.once)
		} else if r.state == "" && r.interval > 0 {
			for _, at := range grid.due(latest(from, r.since.Add(-1)).Add(-shift), to.Add(-shift)) {
				all = append(all, at.Add(shift))
			}
		}
		return all
	}
}

// jobs returns what the source returns for the row.
func (r *row) jobs(p *process) []schedule.Job {
	j := schedule.Job{Name: r.name, When: r.when(), Run: p.runner(p.table.modelOf(r)),
		Options: r.options()}
	if !r.noSince {
		j.Since = r.since
	}
	if r.zoned {
		j.Options = append(j.Options, schedule.WithZone(kathmandu))
	}
	if r.spread > 0 {
		j.Options = append(j.Options, schedule.WithSpread(r.spread))
	}
	if !r.stop.IsZero() {
		j.Options = append(j.Options, schedule.WithStopAt(r.stop))
	}
	switch r.state {
	case "deleted":
		return nil
	case "duplicate":
		return []schedule.Job{j, j}
	case "bad crontab":
		j.When = gocron.CronJob("61 * * * *", false)
	}
	return []schedule.Job{j}
}

// options returns the options of the process's scheduler.
func (p *process) options() []schedule.Option {
	all := p.scenario.options()
	if p.table != nil {
		all = append(all, schedule.WithSource(p.readTable, p.table.reload))
	}
	if p.table != nil && p.table.slots > 0 {
		all = append(all, schedule.WithConcurrency(p.table.slots))
	}
	return all
}

// readTable is the Source of a process. It reads the rows first, so a slow answer may be stale.
func (p *process) readTable(ctx context.Context, names ...string) (jobs []schedule.Job, _ error) {
	tb, delay := p.table, 1+rand.N(p.maxDelay)
	clock.Sleep(ctx, p.freezeDelay())
	var rows []*row
	tb.mu.Lock()
	for name, all := range tb.rows {
		if len(names) == 0 || slices.Contains(names, name) {
			rows, jobs = append(rows, all[len(all)-1]), append(jobs, all[len(all)-1].jobs(p)...)
		}
	}
	tb.mu.Unlock()
	what := tb.faultNow()
	p.trace.Printf(p.name, "reads the rows %v; the table %s", names, what)
	switch {
	case what == "fails":
		return jobs[:len(jobs)/2], errors.New("connection reset")
	case what == "panics" && rand.N(4) > 0:
		panic("the source has a bug")
	case what == "hangs":
		time.Sleep(15 * time.Second) // ignores ctx
	case what == "is slow" && rand.N(2) == 0:
		delay = rand.N(12 * time.Second)
	}
	if !clock.Sleep(ctx, delay) || !clock.Sleep(ctx, p.freezeDelay()) || ctx.Err() != nil {
		return nil, ctx.Err()
	}
	p.trace.Printf(p.name, "gets the rows %v after %v", names, delay)
	tb.onAnswer(p, rows)
	return jobs, nil
}
