package promquorumlock

import (
	"context"
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/series"
	_ "github.com/quorumlock/quorumlock/schedule/status" // sets the variables of package series
)

// A Collector is a prometheus.Collector for any number of clients and schedulers. Create it with
// New, and register only one: a registry refuses a second. It is safe for concurrent use.
//
// You can watch something before or after you register the Collector. Watching it again has no
// effect. A watch sends requests only during a scrape, and ends when its client is closed. Given
// nil, a Watch method returns an error that matches redlock.ErrInvalid. It has no other error.
type Collector struct {
	locks        lockMetrics
	watches      watchList
	counters     counters
	labelWarning sync.Once
}

// New returns a Collector that watches nothing yet.
func New() *Collector {
	return &Collector{locks: newLockMetrics(), counters: counters{totals: map[seriesKey]float64{}}}
}

// Watch reports the client's nodes, and whether another client has an unsafe list of nodes. The
// other Watch methods do that too, so only a client without jobs needs this one.
func (c *Collector) Watch(client *redlock.Client) error { return c.watch("Watch", client) }

// WatchLocker reports the jobs of all schedulers from l.NewScheduler, and the nodes. It includes
// later schedulers, so keep the Locker when you reload.
func (c *Collector) WatchLocker(l *schedule.Locker) error { return c.watch("WatchLocker", l) }

// WatchScheduler reports the scheduler's jobs and the nodes, until its Shutdown. If a reload makes
// a new scheduler, watch that one too.
func (c *Collector) WatchScheduler(s *schedule.Scheduler) error {
	return c.watch("WatchScheduler", s)
}

// WatchElector reports the election and the nodes. A closed Elector is reported as not leading, so
// that the alert NoLeader can fire, until you watch a new one for the same election. The counters
// then continue. Unless it is 0, that of terms omits the new Elector's first term, so that reloads
// do not raise the alert LeaderFlaps.
func (c *Collector) WatchElector(e *schedule.Elector) error { return c.watch("WatchElector", e) }

func (c *Collector) watch(method string, subject any) error {
	source, err := series.Open(subject)
	if err != nil {
		return fmt.Errorf("promquorumlock: %w: %s: %v", redlock.ErrInvalid, method, err)
	}
	c.watches.add(watch{source, subject, map[seriesKey]float64{}})
	return nil
}

// Describe implements prometheus.Collector. Its result does not depend on what is watched.
func (c *Collector) Describe(descs chan<- *prometheus.Desc) {
	for _, metric := range c.locks.all() {
		metric.Describe(descs)
	}
	for _, metric := range series.Table {
		descs <- describe(metric)
	}
}

// Collect implements prometheus.Collector. It blocks for at most five seconds, however much is
// watched.
func (c *Collector) Collect(metrics chan<- prometheus.Metric) {
	merged := c.read()
	probe := &labelProbe{Metric: c.locks.held, warning: &c.labelWarning}
	metrics <- probe
	merged.send(metrics, probe)
	for _, metric := range c.locks.all() {
		if metric != c.locks.held {
			metric.Collect(metrics)
		}
	}
}

// read reads all watches at once, and merges their samples.
func (c *Collector) read() scrape {
	watches, unlabeled := c.watches.current()
	readings := make([][]series.Family, len(watches))
	var reads sync.WaitGroup
	for i, w := range watches {
		reads.Go(func() { readings[i] = w.Read(context.Background()) })
	}
	reads.Wait()

	merged := make(scrape)
	for i, w := range watches {
		quorum := w.Quorum
		if quorum == unlabeled {
			quorum = ""
		}
		for _, family := range readings[i] {
			if family.Counter {
				family = c.counters.count(w, quorum, family)
			}
			merged.add(quorum, family)
		}
	}
	return merged
}
