package main

import (
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

func newScheduler(client *redis.Client) gocron.Scheduler {
	locks := must(redlock.New(redlock.Config{Redis: []redis.UniversalClient{client}}))
	locker := must(schedule.NewLocker(locks))
	return must(locker.NewScheduler(gocron.WithLocation(time.UTC)))
}
