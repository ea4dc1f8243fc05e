package once_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// A cost is how many requests of each kind the replicas have made.
type cost struct{ histories, peeks, reports, claims, transactions, loads int }

func (c cost) exceeds(limit cost) bool {
	return max(c.histories-limit.histories, c.peeks-limit.peeks, c.reports-limit.reports,
		c.claims-limit.claims, c.transactions-limit.transactions, c.loads-limit.loads) > 0
}

// costUntil returns the cost from now until a minute. It needs useFakeNode.
func (s *service) costUntil(end float64) cost {
	before, transactions, loads := s.node.Counts(), s.transactions.Load(), s.loads.Load()
	until(end)
	count := func(script string) int { return s.node.Count(script) - before[script] }
	return cost{count("ticks"), count("peek"), count("owed"), count("claim"),
		int(s.transactions.Load() - transactions), int(s.loads.Load() - loads)}
}

// Each scene prepares the time that is measured. The limits allow for the idle loads, whose times
// are random.
func TestCostOfAJob(t *testing.T) {
	t.Parallel()
	bill := func(s *service, minutes time.Duration, run runFunc) {
		s.define(s.added, "bill", every(minutes), run)
	}
	for name, c := range map[string]struct {
		scene func(*service)
		end   float64
		limit cost
	}{
		"healthy ticks": {scene: func(s *service) {
			bill(s, 1, takes(20*time.Second, nil))
			s.start(1)
			until(0.9)
		}, end: 5.9, limit: cost{histories: 5, claims: 5, transactions: 5, loads: 1}},
		"healthy ticks on three replicas": {scene: func(s *service) {
			bill(s, 1, nil)
			s.start(3)
			until(1.9)
		}, end: 5.9, limit: cost{histories: 4, peeks: 8, claims: 4, transactions: 4, loads: 3}},
		"the watcher of a long run": {scene: func(s *service) {
			bill(s, 2, takes(50*time.Second, nil))
			s.start(2)
			until(2.1)
		}, end: 2.8, limit: cost{peeks: 8, loads: 2}},
		"a new job": {scene: func(s *service) {
			bill(s, 10, nil)
			s.start(1)
		}, end: 0.9, limit: cost{histories: 1, peeks: 1, reports: 1, loads: 3}},
		"a new reminder": {scene: func(s *service) {
			s.define(s.added, "bill", onceAt(10), nil)
			s.start(1)
		}, end: 0.9, limit: cost{reports: 1, loads: 3}},
		"a deploy": {scene: func(s *service) {
			s.putRow(every(1))
			s.start(1)
			until(1.5)
			s.deploy()
		}, end: 1.9, limit: cost{peeks: 2, reports: 1, loads: 4}},
		"a deploy after a flush": {scene: func(s *service) {
			s.setCheckpoint(0, 10)
			bill(s, 10, nil)
			s.start(1)
		}, end: 0.9, limit: cost{histories: 1, peeks: 2, reports: 1, loads: 3}},
		"a deploy while the database is down": {scene: func(s *service) {
			s.store.Load().Fail(errBroken)
			bill(s, 10, nil)
			s.start(1)
		}, end: 1.9, limit: cost{histories: 1, loads: 26}},
		"a paused job": {scene: func(s *service) {
			bill(s, 1, nil)
			s.start(1)
			until(0.9)
			s.pause()
			until(1.5)
		}, end: 3, limit: cost{reports: 1, loads: 15}},
		"a backfill of committed ticks": {scene: func(s *service) {
			bill(s, 1, nil)
			s.start(1)
			until(4.2)
			s.stop()
			s.backfill(0)
			s.start(1)
		}, end: 4.5,
			limit: cost{histories: 8, peeks: 3, reports: 1, claims: 4, transactions: 5, loads: 4}},
		"a tick behind a manual run": {scene: func(s *service) {
			bill(s, 1, takes(55*time.Second, nil))
			s.start(1)
			until(0.9)
			_, err := schedule.Trigger(s.Context(), s.operator, "bill")
			s.must(err)
			until(0.95)
		}, end: 1.7, limit: cost{histories: 9, peeks: 8, loads: 1}},
		"a deleted row": {scene: func(s *service) {
			s.putRow(every(10))
			s.start(1)
			until(1)
			s.putRow(nil)
		}, end: 1.5, limit: cost{}},
		"a removed job that owes a tick": {scene: func(s *service) {
			bill(s, 1, nil)
			r := s.start(1)
			until(0.9)
			s.pause()
			until(1.5)
			s.must(r.Remove("bill"))
		}, end: 4.5, limit: cost{loads: 1}},
		"a row whose Since is in the future": {scene: func(s *service) {
			s.putRow(every(1))
			s.start(1)
			until(1.5)
			s.restoreRow(every(2), 60)
			until(2)
		}, end: 12.5, limit: cost{loads: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.useFakeNode()
				c.scene(s)
				if got := s.costUntil(c.end); got.exceeds(c.limit) {
					s.Errorf("got %+v, want at most %+v", got, c.limit)
				}
			})
		})
	}
}

// The job ticks at minute 10.
func TestReplicaReportsWhatTheHistoryCannotShow(t *testing.T) {
	t.Parallel()
	trigger := func(s *service) {
		_, err := schedule.Trigger(s.Context(), s.operator, "bill")
		s.must(err)
	}
	for name, c := range map[string]struct {
		run   runFunc
		scene func(*service)
		end   float64
		want  int
	}{
		"a manual run":               {nil, trigger, 9.9, 1},
		"a failed manual run":        {takes(0, errBroken), trigger, 9.9, 1},
		"a run of two minutes":       {takes(time.Hour, nil), func(*service) {}, 12, 1},
		"a pause, every two minutes": {nil, (*service).pause, 15, 3},
		"a deploy":                   {nil, func(s *service) { until(10.2); s.deploy() }, 10.5, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.useFakeNode()
				until(9)
				s.define(s.added, "bill", every(10), c.run)
				s.start(1)
				until(9.5)
				before := s.node.Count("owed")
				c.scene(s)
				until(c.end)
				if got := s.node.Count("owed") - before; got != c.want {
					s.Errorf("got %d reports, want %d", got, c.want)
				}
			})
		})
	}
}
