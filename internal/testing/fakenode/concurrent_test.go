package fakenode_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// TestConcurrentUse is for the race detector. It injects every kind of fault while many clients
// send commands. The bubble fails the test if a goroutine leaks.
func TestConcurrentUse(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().DelayRequests(fakenode.Jitter(1, 0, 5*time.Millisecond))
		f.Faults().DelayReplies(fakenode.Jitter(2, 0, 5*time.Millisecond))
		f.Faults().LoseReplies(fakenode.Chance(3, 0.1))
		f.Faults().LoseRequests(fakenode.Chance(4, 0.1))
		f.Faults().Repeat(fakenode.Repeats(5, 0.2, 0, 20*time.Millisecond))
		other := fakenode.New("node 2")
		actions := []func(){
			f.Pause, f.Resume, f.RestartEmpty, f.Restart, f.Promote, f.BreakListeners,
			func() { f.RestartFromSnapshot(f.Snapshot()) },
			func() { f.Demote(other) },
			func() { f.Faults().Down(true) }, func() { f.Faults().Down(false) },
			func() { f.Faults().Partition(true) }, func() { f.Faults().Partition(false) },
			func() { f.StepClock(time.Second) }, func() { f.Drift(0.01) },
			func() { f.QuarantineOnRestart(time.Millisecond) },
			func() { f.Refuse("ERR no", "extend") },
			func() { f.Keys() }, func() { f.Set(keys.Lock, "x", ttl) }, func() { f.Counts() },
			func() { f.OnExec(func(string, []string) {}) }, func() { f.Resume() },
		}
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				link := f.Link()
				l := link.Listen(func(redisnode.Event) {})
				l.Subscribe(keys.Channel)
				for j := range 60 {
					_, _ = f.send(link, acquire(mine), extend(mine), release(mine))
					time.Sleep(time.Millisecond)
					actions[(i*7+j)%len(actions)]()
				}
				l.Close()
				_ = link.Close()
			})
		}
		wg.Wait()
		f.Resume()
		synctest.Sleep(time.Second)
	})
}

func TestTimersMayOutliveTheTest(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().DelayRequests(fakenode.Fixed(time.Hour))
		f.wantNoReply(acquire(mine))
		synctest.Wait()
	})
}
