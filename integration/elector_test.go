package integration

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A fastClock is ahead of the machine's wall clock by its value.
type fastClock time.Duration

func (c fastClock) Now() clock.Reading {
	now := clock.System{}.Now()
	now.Wall += time.Duration(c)
	return now
}

// A candidate is a replica with an Elector and its own clock.
type candidate struct {
	*fixture
	ahead   time.Duration
	elector *schedule.Elector
}

func (f *fixture) newCandidate(ahead time.Duration, opts ...schedule.ElectorOption) *candidate {
	f.Helper()
	var nodes []redisnode.Node
	for _, addr := range f.Addrs() {
		node, err := goredis.Dial(addr, redlock.DefaultTTL/4)
		f.must(err)
		nodes = append(nodes, node)
	}
	c := f.newClient(wiring.On(redlock.Config{TTL: redlock.DefaultTTL}, nodes, fastClock(ahead)))
	elector, err := schedule.NewElector(c, "cron", opts...)
	f.must(err)
	f.Cleanup(func() { f.must(elector.Close()) })
	return &candidate{fixture: f, ahead: ahead, elector: elector}
}

func (c *candidate) leads() bool {
	leader, err := c.elector.Leader(c.Context())
	return err == nil && leader.Self
}

// start lets gocron fire each tick when the candidate's clock shows its time.
func (c *candidate) start(record *ticktest.Record, ticks []time.Time) {
	c.Helper()
	s, err := gocron.NewScheduler(gocron.WithDistributedElector(c.elector))
	c.must(err)
	for _, at := range ticks {
		c.addJob(s, "mail", gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at.Add(-c.ahead))),
			func() { record.Add(ticktest.Run{Job: "mail", At: at, Began: time.Now()}) })
	}
	s.Start()
	c.Cleanup(func() { c.must(s.Shutdown()) })
}

// The leader runs a tick 15 s early, and leaves. The next leader must skip that tick, and run the
// following one.
func TestAnElectorRepeatsNoTickOfAFastClock(t *testing.T) {
	t.Parallel()
	const ahead, guard = 15 * time.Second, 3 * time.Second // timers are late on a busy machine
	// This time is for adding the jobs, because gocron refuses a start in the past.
	const lead = 10 * time.Second
	f := newFixture(t, 3)
	f.admittedClient(redlock.Config{TTL: redlock.DefaultTTL})
	fast := f.newCandidate(ahead, schedule.WithGuard(guard))
	f.waitFor(30*time.Second, "the fast replica leads", fast.leads)
	right := f.newCandidate(0, schedule.WithGuard(guard))

	var record ticktest.Record
	first := time.Now().Add(ahead + lead).Truncate(time.Second)
	ticks := []time.Time{first, first.Add(2 * guard)}
	fast.start(&record, ticks[:1])
	right.start(&record, ticks)
	f.waitFor(lead+ahead, "the first tick runs",
		func() bool { return len(record.Runs("mail")) > 0 })
	f.must(fast.elector.Close())
	f.waitFor(time.Until(first), "the other replica leads before the tick", right.leads)
	f.waitFor(time.Minute, "the second tick runs",
		func() bool { return len(record.Missed("mail", ticks)) == 0 })
	record.Once(t)
}
