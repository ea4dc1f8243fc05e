package checkpoints

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// TestLivesOfARow plays a customer's whole life with the guide's SQL, and compares its invoices
// with the time in which it was enabled. That oracle knows nothing of ticks or checkpoints.
//
// The recipe would hide a fault of Tick.Previous, so the test also checks the job's periods.
func TestLivesOfARow(t *testing.T) {
	t.Parallel()
	database := startPostgreSQL(t)
	first, count := seeded.Range(t, long.Size[uint64](20, 5))
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { // one at a time: they share the tables
			synctest.Test(t, func(t *testing.T) {
				tables := guideTables(t) + "CREATE TABLE periods (since timestamptz, until timestamptz)"
				l := &life{shop: newShop(t, database, tables), name: firstName}
				defer l.close()
				story := drawStory(seed, time.Now())
				l.play(story)
				if l.judge(); t.Failed() {
					t.Log("the story: ", story)
				}
			})
		})
	}
}

// An act is something that happens to the customer or to the service.
type act string

const (
	signUp     act = "sign up"
	beginTrial act = "begin a trial"
	backdate   act = "sign a backdated contract"
	suspend    act = "suspend"
	resume     act = "resume"
	reschedule act = "reschedule"
	raiseSince act = "raise since"
	rename     act = "rename"
	trigger    act = "trigger"
	skip       act = "skip"
	use        act = "use the service"

	breakJob      act = "break the job"
	fixJob        act = "fix the job"
	killReplicas  act = "kill the replicas"
	startReplicas act = "start replicas"
	stopRedis     act = "stop Redis"
	startRedis    act = "start Redis"
	stopDatabase  act = "stop the database"
	startDatabase act = "start the database"
	deploy        act = "deploy"
	emptyRedis    act = "empty Redis"
)

type event struct {
	at   time.Time
	what act
}

func (e event) String() string { return fmt.Sprintf("(%s %s)", clockTime(e.at), e.what) }

// drawStory returns a life in which faults overlap. In the end, the customer is suspended for good,
// and the service is healthy.
func drawStory(seed uint64, start time.Time) (story []event) {
	r, now := rand.New(rand.NewPCG(seed, 0)), start.Add(time.Minute)
	add := func(what act) {
		now = drawTime(r, now)
		story = append(story, event{now, what})
	}
	ends := map[act]act{suspend: resume, breakJob: fixJob, killReplicas: startReplicas,
		stopRedis: startRedis, stopDatabase: startDatabase}
	var open []act // begun, and not yet ended
	choices := []act{breakJob, breakJob, killReplicas, killReplicas, stopRedis, stopDatabase,
		deploy, emptyRedis}
	for createAfter, n := r.IntN(3), 0; n < 14; n++ {
		if n == createAfter {
			add([]act{signUp, beginTrial, backdate}[r.IntN(3)])
			choices = append(choices, suspend, suspend, suspend, suspend, reschedule, reschedule,
				trigger, raiseSince, rename, skip, use, use, use)
		}
		switch what := choices[r.IntN(len(choices))]; {
		case slices.Contains(open, what):
			add(ends[what])
			open = slices.DeleteFunc(open, func(other act) bool { return other == what })
		case what == deploy && slices.Contains(open, killReplicas):
		case what == emptyRedis && slices.Contains(open, stopRedis):
		case ends[what] != "":
			add(what)
			open = append(open, what)
		default:
			add(what)
		}
	}
	if !slices.Contains(open, suspend) {
		add(suspend)
	}
	add(use) // a record that arrives after the customer has left
	for _, what := range open {
		if what != suspend {
			add(ends[what])
		}
	}
	return story
}

// billTakes is how long the transaction of a tick is open.
const billTakes = 5 * time.Second

// drawTime returns the time of the next event. Many events meet a tick, or its transaction.
func drawTime(r *rand.Rand, last time.Time) time.Time {
	upTo := func(d time.Duration) time.Duration {
		return time.Duration(1+r.Int64N(d.Microseconds())) * time.Microsecond
	}
	tick := last.Truncate(tickInterval).Add(tickInterval)
	return []time.Time{
		tick, tick.Add(upTo(time.Millisecond)), tick.Add(upTo(2 * billTakes)),
		last.Add(upTo(time.Minute)), last.Add(upTo(30 * time.Minute)), last.Add(upTo(30 * time.Minute)),
	}[r.IntN(6)]
}

// firstName is the name of the customer's job, until it is renamed.
const firstName = "bill"

// A life is a shop with one customer.
type life struct {
	*shop
	isBroken atomic.Bool // the job fails after its SQL

	name              string
	created, paidFrom time.Time
	enabled           []span
	edits, units      int
	mayHaveGap        bool // in its periods
}

func (l *life) play(story []event) {
	l.start(2)
	for _, e := range story {
		time.Sleep(time.Until(e.at))
		sleepUntilWhole(time.Microsecond) // PostgreSQL's resolution
		l.applyToCustomer(e.what)
		l.applyToService(e.what)
	}
	time.Sleep(70 * time.Minute) // a trial, the longest interval, and the longest backoff
	l.close()
}

func (l *life) judge() {
	for i, p := range l.enabled {
		l.enabled[i].from = clock.Later(p.from, l.paidFrom)
	}
	if got, want := l.billed(l.name), join(l.enabled); !slices.Equal(got, want) {
		l.Errorf("billed %v, want %v", got, want)
	}
	l.wantCount(l.units, billedUnits)
	periods := l.spans("TABLE periods")
	end := l.created
	// The first period starts 1 ms early if Since is a scheduled time, or 1 ms after one.
	if early := end.Add(-time.Millisecond); len(periods) > 0 && periods[0].from.Equal(early) {
		end = early
	}
	for _, p := range periods {
		hasGap := p.from.After(end) && !l.mayHaveGap
		if hasGap || p.from.Before(end) {
			l.Errorf("got the periods %v, want each to start where the last one ended, from %s on",
				periods, clockTime(l.created))
		}
		end = p.to
	}
}

func (l *life) start(replicas int) {
	for range replicas {
		l.startReplica("true", l.bill)
	}
}

// bill is the guide's job, but slow. Under its first name, it also records its period.
func (l *life) bill(ctx context.Context, tick schedule.Tick) error {
	clock.Sleep(ctx, billTakes)
	if err := l.billCustomer(ctx, tick); err != nil {
		return err
	}
	if l.isBroken.Load() {
		return os.ErrInvalid
	}
	if tick.Job != firstName {
		return nil
	}
	_, err := sqlcheckpoint.Tx(ctx).ExecContext(ctx, "INSERT INTO periods VALUES ($1, $2)",
		tick.Previous, tick.At)
	return err
}

func (l *life) applyToCustomer(what act) {
	switch now := time.Now(); what {
	case signUp:
		l.create(0)
	case beginTrial:
		l.create(25 * time.Minute)
	case backdate:
		l.create(-40 * 24 * time.Hour)
	case suspend:
		l.run(l.suspend, l.name)
		l.enabled[len(l.enabled)-1].to = now
	case resume:
		l.run(l.resume, l.name)
		l.enabled = append(l.enabled, span{from: now})
	case reschedule:
		l.edits++
		minutes := []int{10, 30, 15, 10, 20}[l.edits%5]
		l.run("UPDATE customers SET crontab = $1", fmt.Sprintf("@every %dm", minutes))
	case raiseSince:
		l.run("UPDATE customers SET since = now()")
		l.mayHaveGap = true
	case rename:
		l.name += "+"
		l.run("UPDATE customers SET job = $1", l.name)
		l.run("UPDATE invoices SET job = $1", l.name)
		l.run("UPDATE usage SET job = $1", l.name)
	case use:
		l.use(l.name, 2*billTakes)
		l.units++
	}
}

// create inserts a customer who pays after a delay.
func (l *life) create(delay time.Duration) {
	sleepUntilWhole(time.Millisecond) // a period's resolution
	l.created = time.Now()
	l.paidFrom = l.created.Add(delay)
	l.enabled = []span{{from: l.paidFrom}}
	l.run("INSERT INTO customers (job, crontab, billed_until) VALUES ($1, '@every 10m', $2)",
		l.name, l.paidFrom)
}

func (l *life) applyToService(what act) {
	switch node := l.nodes.Node(0); what {
	case trigger, skip:
		if len(l.replicas) > 0 {
			go l.replicas[0].request(what, l.name)
		}
		l.mayHaveGap = l.mayHaveGap || what == skip
	case breakJob, fixJob:
		l.isBroken.Store(what == breakJob)
	case killReplicas:
		for _, r := range l.replicas {
			node.Cut(r.client)
		}
		l.close()
	case startReplicas:
		l.start(2)
	case deploy:
		for range 2 {
			l.start(1)
			l.stopReplicas(1)
		}
	case stopRedis:
		node.Stop()
	case startRedis:
		node.Start()
	case emptyRedis:
		l.wipeRedis()
	case stopDatabase, startDatabase:
		l.down.Store(what == stopDatabase)
	}
}

// request calls Trigger or Skip, which fail during some faults.
func (r replica) request(what act, job string) {
	if what == trigger {
		_, _ = schedule.Trigger(context.Background(), r.client, job)
	} else {
		_ = r.Skip(context.Background(), job, time.Now())
	}
}
