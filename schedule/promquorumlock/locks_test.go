package promquorumlock_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

const (
	user          = `{quorumlock_lock_kind="user"}`
	locksHeld     = "lock_held" + user
	holds         = "lock_hold_seconds_count" + user
	lost          = "lock_lost_total" + user
	failedUnlocks = "lock_unlock_failed_total" + user
)

// waits names the count or the sum of the waits with an outcome.
func waits(part, outcome string) string {
	return fmt.Sprintf(`lock_wait_seconds_%s{outcome=%q,quorumlock_lock_kind="user"}`, part, outcome)
}

func (f *fixture) lock(client *redlock.Client, name string) *redlock.Lock {
	f.Helper()
	lock, err := client.Lock(f.Context(), name)
	f.must(err)
	return lock
}

func (p page) hasNoLockCounted() {
	p.Helper()
	p.has(locksHeld, 0).has(holds, 0).has(lost, 0).has(failedUnlocks, 0)
	for _, outcome := range []string{"acquired", "held", "no_quorum", "canceled"} {
		p.has(waits("count", outcome), 0)
	}
}

func TestTheSeriesOfLocksStartAtZero(t *testing.T) {
	inBubble(t, func(f *fixture) { f.scrape().hasNoLockCounted() })
}

func TestALockIsCountedWithoutItsName(t *testing.T) {
	inBubble(t, func(f *fixture) {
		lock := f.lock(f.client(), "order:4711")
		f.scrape().has(locksHeld, 1).has(waits("count", "acquired"), 1).has(holds, 0)
		synctest.Sleep(3 * time.Second)
		f.must(lock.Unlock(f.Context()))
		f.scrape().has(locksHeld, 0).has("lock_hold_seconds_sum"+user, 3).has(failedUnlocks, 0).
			counts("order:", 0)
	})
}

func TestEachFailedCallHasItsOutcome(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.lock(f.client(), "order")
		client := f.client()
		waitFor := func(d time.Duration, name string) {
			ctx, cancel := context.WithTimeout(f.Context(), d)
			defer cancel()
			client.Lock(ctx, name)
		}
		client.TryLock(f.Context(), "order")
		waitFor(2*time.Second, "order")
		client.TryLock(f.Context(), "") // invalid
		f.scrape().has(waits("count", "held"), 2).has(waits("sum", "held"), 2).
			has(waits("count", "canceled"), 0)

		ctx, cancel := context.WithCancel(f.Context())
		time.AfterFunc(time.Second, cancel)
		client.Lock(ctx, "order")
		waitFor(0, "free")
		stopMajority(f.nodes)
		waitFor(time.Second, "free")
		client.Close()
		client.TryLock(f.Context(), "free")
		f.scrape().has(waits("count", "acquired"), 1).has(waits("count", "held"), 2).
			has(waits("count", "no_quorum"), 1).has(waits("count", "canceled"), 3)
	})
}

func TestNoLockIsHeldAfterAnOutageWithFailedUnlocks(t *testing.T) {
	inBubble(t, func(f *fixture) {
		client := f.client()
		var locks []*redlock.Lock
		for i := range 50 {
			locks = append(locks, f.lock(client, fmt.Sprint("order:", i)))
		}
		f.scrape().has(locksHeld, 50)
		stopMajority(f.nodes)
		for _, lock := range locks[:40] {
			if err := lock.Unlock(f.Context()); !errors.Is(err, redlock.ErrNoQuorum) {
				f.Fatalf("got %v, want ErrNoQuorum", err)
			}
		}
		synctest.Sleep(time.Minute) // the other ten are lost
		f.nodes.Node(0).Start()
		f.nodes.Node(1).Start()
		synctest.Sleep(time.Minute)
		for _, lock := range locks {
			lock.Unlock(f.Context())
		}
		f.scrape().has(locksHeld, 0).has(holds, 50).has(failedUnlocks, 40).has(lost, 10)
	})
}

func TestTheLocksOfTheLibraryAreNotCounted(t *testing.T) {
	inBubble(t, func(f *fixture) {
		for range 2 {
			client := f.client()
			f.elector(client, "cron")
			_, err := f.scheduler(client).Add("slow", minutely,
				func(ctx context.Context, _ schedule.Tick) error {
					<-ctx.Done()
					return nil
				})
			f.must(err)
		}
		synctest.Sleep(90 * time.Second)
		f.scrape().has(leading, 1).has(ofJob("running", "slow"), 1).hasNoLockCounted()
		stopMajority(f.nodes)
		synctest.Sleep(time.Minute)
		f.scrape().has(leading, 0).hasNoLockCounted()
	})
}
