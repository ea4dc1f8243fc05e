// Package move holds the code with which docs/migrating.md leaves gocron-redis-lock, and tests it
// against that library. It is in this module so that quorumlock itself does not depend on it.
package move

import (
	"time"

	redislock "github.com/go-co-op/gocron-redis-lock/v2"
	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

func before(old *redis.Client) (gocron.Scheduler, error) {
	locker, err := redislock.NewRedisLocker(old, redislock.WithTries(1))
	if err != nil {
		return nil, err
	}
	return gocron.NewScheduler(gocron.WithDistributedLocker(locker))
}

func after(client *redlock.Client) (gocron.Scheduler, error) {
	locker, err := schedule.NewLocker(client)
	if err != nil {
		return nil, err
	}
	return locker.NewScheduler(gocron.WithLocation(time.UTC))
}
