package recovery

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// No replica is up for three ticks. A replica with a catch-up limit of one reports the first two
// and runs the third. A second replica finds nothing left to do.
func TestMissedTicksAreReportedOrCaughtUpOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes, start := redlocktest.Start(t, 3), time.Now()
		time.Sleep(time.Minute)
		stopped, _ := newHourlyJob(t, nodes, "stopped")
		stopped.Announce()
		time.Sleep(3 * time.Hour)

		first, host := newHourlyJob(t, nodes, "first")
		second, secondHost := newHourlyJob(t, nodes, "second")
		for _, j := range []*Job{first, second} {
			j.policy.catchUp = CatchUp{Last: 1, Within: 24 * time.Hour}
			j.scanNow(t)
		}
		if len(host.reports) != 1 || len(host.grants) != 1 {
			t.Fatalf("got reports %v and runs %v, want one of each", host.reports, host.grants)
		}
		r := host.reports[0]
		if !errors.Is(r, ErrTickMissed) || r.Count != 2 || !r.Last.Equal(start.Add(2*time.Hour)) {
			t.Errorf("got %v, want the first two ticks reported as missed", r)
		}
		if g := host.grants[0]; !g.Missed || !g.At.Equal(start.Add(3*time.Hour)) {
			t.Errorf("got %+v, want a catch-up run of the third tick", g)
		}
		if len(secondHost.reports) > 0 || len(secondHost.grants) > 0 {
			t.Errorf("second replica: got %+v, want no reports and no runs", secondHost)
		}
	})
}

// Two replicas see the same interrupted run. The slow one gets the claim lock after the other has
// started the next attempt. It must read the records again instead of overwriting that attempt.
func TestStaleBacklogStartsNoAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := redlocktest.Start(t, 3)
		time.Sleep(time.Hour)
		dead, _ := newHourlyJob(t, nodes, "dead")
		fast, fastHost := newHourlyJob(t, nodes, "fast")
		slow, slowHost := newHourlyJob(t, nodes, "slow")
		for _, j := range []*Job{dead, fast, slow} {
			j.Claimer.MaxAttempts, j.policy.attempts = 3, 3
		}
		tick := dead.Ticks.Tick(time.Now(), time.Time{})
		g, err := dead.Claimer.Claim(t.Context(), tick)
		if err != nil {
			t.Fatal(err)
		}
		_ = g.Lock.Unlock(t.Context()) // without a run result
		time.Sleep(time.Minute)

		store, ticks := slow.Claimer.Access.Store, []pastTick{{Tick: tick}}
		classify := func(j *Job) backlog {
			r, _ := store.ReadJob(t.Context(), "job")
			j.state.suspects = map[int64]time.Time{tick.ID(): tick.At}
			b := j.classify(r, allNodes, ticks, time.Now())
			if !b.actionable() {
				t.Fatalf("got %+v, want a further attempt", b)
			}
			return b
		}
		stale := classify(slow)
		fast.resolveOne(t.Context(), classify(fast), ticks, time.Now())
		time.Sleep(time.Second)
		slow.resolveOne(t.Context(), stale, ticks, time.Now())

		if len(fastHost.grants) != 1 || len(slowHost.grants) != 0 {
			t.Fatalf("got %d runs on the fast replica and %d on the slow one, want 1 and 0",
				len(fastHost.grants), len(slowHost.grants))
		}
		history, _, err := store.ReadTicks(t.Context(), "job", 1)
		want := fastHost.grants[0].Fencing
		if err != nil || !slices.ContainsFunc(history.Ticks, func(s ledger.TickStatus) bool {
			return s.Status == ledger.StatusRunning && s.Replica == "fast" && s.Attempt == 2 &&
				s.Token == want
		}) {
			t.Errorf("got %+v, %v; want attempt 2 running on the fast replica", history.Ticks, err)
		}
	})
}

// The younger replica has run attempts 1 and 2, and the older one attempt 3. Node 0 has missed
// attempt 3, so by its records the tick is stuck on the younger replica.
func TestNodeThatMissedAnAttemptCostsTheYoungestReplicaNoHeadStart(t *testing.T) {
	play(t, func(s *scene) {
		older := s.at("00:30").replica(options{attempts: 5})
		younger := s.at("00:45").replica(options{attempts: 5})
		s.at("01:00")
		s.nodes.Node(2).Delay(time.Millisecond) // so that node 0 gets the first two commits
		younger.crashIn("01:00")
		younger.passUntil("01:01").want("attempt 2 of 01:00")
		younger.interrupt(younger.grants[0])
		s.nodes.Node(0).Cut(older.client)
		older.passUntil("01:02").want("attempt 3 of 01:00")
		s.nodes.Node(0).Heal()
		s.at("01:03")
		older.interrupt(older.grants[0])

		older.scan()
		younger.scan()
		time.Sleep(claim.MinAttemptDelay)
		older.scan().want()
		younger.scan().want("attempt 4 of 01:00")
	})
}

// The nodes keep only the newest ticks, so a newer report must not come before an older one.
// The source is down during the first scan, so the second has both reports to make.
func TestOlderTicksAreReportedFirst(t *testing.T) {
	t.Parallel()
	for crash, want := range map[string][]string{
		"01:00": {"lost 01:00", "missed 02:00"},
		"02:00": {"missed 01:00", "lost 02:00"},
	} {
		playAs(t, crash, func(s *scene) {
			r := s.at("00:30").replica(options{row: &Row{Ask: askFailingSource}})
			s.at(crash)
			r.crashIn(crash)
			s.at("02:01")
			r.scan().want()
			r.Row.Ask = nil
			s.at("02:02")
			r.scan().want(want...)
		})
	}
}

func askFailingSource(answer func(time.Time, error)) {
	go answer(time.Time{}, errors.New("the database is down"))
}

// Another replica's scan has listed a tick of its own schedule, and the clocks were then set back.
// No node votes for a claim of that tick.
func TestTickInTheFutureHoldsBackNoReport(t *testing.T) {
	play(t, func(s *scene) {
		s.at("00:30").replica(options{}).listWaiting("01:15")
		s.at("01:10").replica(options{}).scan().want("missed 01:00")
	})
}

func TestPauseJustBeforeTheClaimStopsACatchUp(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(options{catchUp: catchUpOne})
		s.at("01:10")
		r.beforeClaim = func() { r.pause("01:10", "") }
		r.scan().want()
	})
}

// Each obstacle is tried for a missed tick, and for an overdue run under OverlapAllow. The next
// replica must then make the report.
func TestReplicaThatMayNotWriteLeavesTheReportToAnother(t *testing.T) {
	t.Parallel()
	kinds := map[string]func(*scene, options){
		"missed 01:00": func(*scene, options) {},
		"lost 01:00":   func(s *scene, o options) { s.at("01:00").replica(o).claim("01:00") },
	}
	for name, obstruct := range map[string]func(*replica){
		"the job is removed":     func(r *replica) { r.removed = true },
		"the replica shuts down": func(r *replica) { r.shutDown = true },
		"the source fails":       func(r *replica) { r.Row = &Row{Ask: askFailingSource} },
	} {
		for report, prepare := range kinds {
			playAs(t, name+", "+report, func(s *scene) {
				o := options{overlap: true, maxRunTime: time.Minute}
				r := s.at("00:30").replica(o)
				prepare(s, o)
				s.at("01:10")
				obstruct(r)
				r.scan().want()
				s.replica(o).scan().want(report)
			})
		}
	}
}

// The source has confirmed the row, but that answer expires before the replica has the claim lock.
func TestRowThatIsDeletedDuringTheClaimGetsNoReportAndNoLookup(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(options{row: &Row{}})
		s.at("01:10")
		r.beforeClaim = func() {
			time.Sleep(rowValidity)
			r.removed = true
			r.Row.Ask = func(func(time.Time, error)) { r.note("lookup") }
		}
		r.scan().want()
	})
}
