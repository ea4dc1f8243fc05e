package once_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A distantStore is the database as seen from another site.
type distantStore struct {
	*service
	roundTrip time.Duration
}

func (d distantStore) Load(
	ctx context.Context, initial map[string]schedule.Checkpoint,
) (map[string]schedule.Checkpoint, error) {
	clock.Sleep(ctx, d.roundTrip)
	return d.service.Load(ctx, initial)
}

// startDistant starts a replica that has its own function for the hourly job "bill".
func (s *service) startDistant(c *redlock.Client, roundTrip time.Duration, run runFunc) {
	r, err := schedule.New(c, schedule.WithCheckpoints(distantStore{s, roundTrip}))
	s.must(err)
	s.define(s.added, "bill", gocron.CronJob("CRON_TZ=UTC 1 * * * *", false), run)
	j := s.added["bill"]
	_, err = r.Add(j.Name, j.When, j.Run, j.Options...)
	s.must(err)
	r.Start()
	s.replicas = append(s.replicas, r)
}

// The tick first fails on all replicas, and then only on those that are near the database.
func TestRetriesReachAHealthyReplica(t *testing.T) {
	t.Parallel()
	for _, unhealthy := range []int{1, 2} {
		for _, roundTrip := range []time.Duration{10 * time.Millisecond, 200 * time.Millisecond} {
			t.Run(fmt.Sprint(unhealthy, " nearer by ", roundTrip), func(t *testing.T) {
				inBubble(t, func(s *service) {
					for range unhealthy {
						s.startDistant(s.client(), 0, takes(0, errBroken))
					}
					s.startDistant(s.client(), roundTrip, func(_ context.Context, tick schedule.Tick) error {
						if tick.Attempt <= 5 {
							return errBroken
						}
						return nil
					})
					until(13) // the eighth attempt is due in minute 11
					s.wantCommits("bill", 1)
				})
			})
		}
	}
}

// Each run kills the replica that is near the database, which then restarts under its name.
func TestRetriesLeaveACrashingReplica(t *testing.T) {
	inBubble(t, func(s *service) {
		restart := func() {
			c, err := s.nodes.Client(redlock.Config{Identity: "crashing"})
			s.must(err)
			s.startDistant(c, 0, func(context.Context, schedule.Tick) error {
				s.nodes.Node(0).Cut(c)
				return errBroken
			})
		}
		restart()
		until(1.01)
		s.startDistant(s.client(), 100*time.Millisecond, nil)
		for restarts := 0; time.Now().Before(minute(3)); time.Sleep(time.Second) {
			if len(s.callsOf("bill")) > restarts {
				restarts++
				restart()
			}
		}
		s.wantCommits("bill", 1)
	})
}

func TestALoneReplicaRetriesWithoutAHeadStart(t *testing.T) {
	inBubble(t, func(s *service) {
		s.startDistant(s.client(), 0, takes(0, errBroken))
		until(1)
		time.Sleep(35*time.Second + 200*time.Millisecond)
		if calls := s.callsOf("bill"); len(calls) != 4 {
			s.Errorf("got %+v, want attempts after 0, 5, 15 and 35 s", calls)
		}
	})
}
