package move

import (
	"context"
	"log"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	redislock "github.com/go-co-op/gocron-redis-lock/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOldReplicasRunTheOtherJobsWhileTakeOverWaitsForOne(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old := f.redis(t)
	locker, err := redislock.NewRedisLocker(old, redislock.WithExpiry(time.Hour))
	check(t, err)
	longRun, err := locker.Lock(t.Context(), "long")
	check(t, err)
	locks, err := redlocktest.Start(t, 1).Client(redlock.Config{})
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- takeOver(ctx, locks, old, crontabJob, "long") }()

	f.startOld(t)
	f.await(t, "old", 3)
	check(t, takeOver(ctx, locks, old, everyJob)) // a call for other jobs does not wait
	if len(done) > 0 {
		t.Fatalf("takeOver returned %v during an old run, want it to wait", <-done)
	}
	check(t, longRun.Unlock(ctx))
	check(t, <-done)
	if got := old.Exists(ctx, crontabJob, "long").Val(); got != 2 {
		t.Errorf("%d keys are held, want 2", got)
	}
}

// On a racingRedis, an old replica starts the job "late" just after its key has been read.
type racingRedis struct{ *redis.Client }

func (r racingRedis) Get(ctx context.Context, key string) *redis.StringCmd {
	reply := r.Client.Get(ctx, key)
	if key == "late" {
		r.Set(ctx, key, "old replica", time.Hour)
	}
	return reply
}

func TestTakeOverGivesBackOnlyItsOwnKeysIfAnOldRunStarts(t *testing.T) {
	t.Parallel()
	old := newFixture(t).redis(t)
	holdKey(t.Context(), old, "shared") // as another new replica does
	keys := []string{"free", "shared", "late"}
	taken := holdAllOrNone(t.Context(), racingRedis{old}, keys)
	got := old.MGet(t.Context(), keys...).Val()
	if want := []any{nil, takenOver, "old replica"}; taken || !slices.Equal(got, want) {
		t.Errorf("got %v and the values %v, want false and %v", taken, got, want)
	}
}

// On a busyRedis, an old replica always runs each job.
type busyRedis struct{ *redis.Client }

func (busyRedis) Get(context.Context, string) *redis.StringCmd {
	return redis.NewStringResult("old replica", nil)
}

// This test is not parallel, because it replaces the output of package log.
func TestTakeOverLogsWhatItWaitsFor(t *testing.T) {
	var output strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&output)
	synctest.Test(t, func(t *testing.T) {
		locks, err := redlocktest.Start(t, 1).Client(redlock.Config{})
		check(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 70*time.Second)
		defer cancel()
		if err := takeOver(ctx, locks, busyRedis{}, "report"); err == nil {
			t.Error("takeOver returned nil during an old run, want it to wait")
		}
	})
	if got := output.String(); strings.Count(got, `["report"]`) != 2 {
		t.Errorf("got the log %q, want two lines that name the job", got)
	}
}
