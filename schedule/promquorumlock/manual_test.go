package promquorumlock_test

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/promquorumlock"
)

// instrument holds the code that docs/monitoring.md shows, so that the compiler checks it.
func instrument(addrs []string) error {
	metrics := promquorumlock.New()
	prometheus.MustRegister(metrics)
	client, err := redlock.New(redlock.Config{Addrs: addrs, Observer: metrics.Locks()})
	if err != nil {
		return err
	}
	err = metrics.Watch(client) // with jobs: WatchLocker, WatchElector or WatchScheduler
	return err
}

var _ = instrument
