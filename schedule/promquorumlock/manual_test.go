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
	config := redlock.Config{Addrs: addrs, Prefix: "shop:", Observer: metrics.Locks()}
	client, err := redlock.New(config)
	if err != nil {
		return err
	}
	err = metrics.Watch(client) // with jobs: WatchLocker, WatchElector or WatchScheduler
	return err
}

var _ = instrument
