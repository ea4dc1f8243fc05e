package once_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// resumeSlack is the time that a replica may take to notice that it can claim a tick.
const resumeSlack = 300 * time.Millisecond

// forEachTTL runs a test with three replicas and a job whose runs of 10 minutes start every 20.
func forEachTTL(t *testing.T, name string, test func(*service)) {
	for _, ttl := range []time.Duration{redlock.DefaultTTL, 2 * time.Second} {
		t.Run(fmt.Sprint(name, "/ttl=", ttl), func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.must(s.operator.Close())
				s.ttl = ttl
				s.operator = s.client()
				s.define(s.added, "bill", every(20), takes(10*time.Minute, nil))
				s.start(3)
				test(s)
			})
		})
	}
}

// runner returns the index of the replica that runs the tick of "bill" at minute 20.
func (s *service) runner() (i int) {
	s.Helper()
	record, err := schedule.Why(s.Context(), s.operator, "bill", minute(20))
	s.must(err)
	_, err = fmt.Sscanf(record.Replica, "web-%d", &i)
	s.must(err)
	return i
}

// wantCallsAfter waits, and checks how often "bill" has been called by then.
func (s *service) wantCallsAfter(wait time.Duration, want int) {
	s.Helper()
	time.Sleep(wait)
	if got := len(s.callsOf("bill")); got != want {
		s.Fatalf("got %d calls after %v, want %d:\n%s", got, wait, want, &s.log)
	}
}

func (s *service) cutOffRunner() { s.nodes.Node(0).Cut(s.clients[s.runner()]) }

func (s *service) shutDownRunner() {
	ctx, cancel := context.WithCancel(s.Context())
	cancel()
	_ = s.replicas[s.runner()].Shutdown(ctx)
}

func TestInterruptedRunResumesWithinTheTTL(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(*service){
		"cut off": (*service).cutOffRunner, "shut down": (*service).shutDownRunner,
	} {
		for _, after := range []time.Duration{50 * time.Millisecond, time.Second, 500 * time.Second} {
			forEachTTL(t, fmt.Sprint(name, " after ", after), func(s *service) {
				until(20)
				s.wantCallsAfter(after, 1)
				interrupt(s)
				s.wantCallsAfter(s.ttl+resumeSlack, 2)
				until(39)
				s.wantCommits("bill", 20)
			})
		}
	}
}

// The old replica cannot reach one node when it releases the run lock, so its key stays there.
func TestRunLockKeyOnAMinorityDelaysNoTick(t *testing.T) {
	for _, after := range []time.Duration{6 * time.Second, time.Minute} {
		t.Run(fmt.Sprint(after), func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.must(s.operator.Close())
				s.nodes = redlocktest.Start(s.T, 3)
				s.operator = s.client()
				s.define(s.added, "bill", every(20), takes(10*time.Minute, nil))
				s.start(1)
				until(20)
				time.Sleep(after)
				s.nodes.Node(2).Cut(s.clients[0])
				s.deploy()
				began := time.Now()
				for i := 0; i < 300 && len(s.callsOf("bill")) < 2; i++ {
					time.Sleep(100 * time.Millisecond)
				}
				if took := time.Since(began); took > time.Second {
					s.Errorf("the second attempt began after %v, want at most a second", took)
				}
				until(39)
				s.wantCommits("bill", 20)
			})
		})
	}
}

// A standby peeks at the nodes in a random order, so the scene is repeated.
func TestRunLockKeyOnAMinorityDelaysNoStandby(t *testing.T) {
	t.Parallel()
	for i := range 12 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.must(s.operator.Close())
				s.nodes = redlocktest.Start(s.T, 3)
				s.operator = s.client()
				s.define(s.added, "bill", every(20), takes(10*time.Minute, nil))
				s.start(2)
				until(21)
				s.nodes.Node(2).Cut(s.clients[s.runner()])
				s.shutDownRunner()
				s.wantCallsAfter(time.Second, 2)
			})
		})
	}
}

// The tick is still within its Grace, and the roster still lists the crashed replica. That replica
// ranks first in half of the scenes.
func TestNewReplicaResumesACrashedRunAtOnce(t *testing.T) {
	t.Parallel()
	for i := range 12 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.define(s.added, "bill", every(20), takes(10*time.Minute, nil))
				s.start(1)
				until(20)
				s.wantCallsAfter(3*time.Second, 1) // it has listed itself by then
				s.cutOffRunner()
				s.wantCallsAfter(redlock.DefaultTTL+time.Second, 1)
				s.start(1)
				s.wantCallsAfter(time.Second, 2)
			})
		})
	}
}

func TestOwedTickStartsWhenTheQuarantineEnds(t *testing.T) {
	t.Parallel()
	for _, before := range []time.Duration{200 * time.Millisecond, 1500 * time.Millisecond} {
		forEachTTL(t, fmt.Sprint("restart ", before, " before the tick"), func(s *service) {
			time.Sleep(time.Until(minute(20).Add(-before)))
			s.nodes.Node(0).Stop()
			s.nodes.Node(0).StartEmpty()
			s.wantCallsAfter(s.ttl-resumeSlack, 0)
			s.wantCallsAfter(2*resumeSlack, 1)
		})
	}
}

func TestFailedRunGetsABackoffDespiteAShortTTL(t *testing.T) {
	inBubble(t, func(s *service) {
		s.ttl = 2 * time.Second
		s.define(s.added, "bill", every(20), takes(0, errBroken))
		s.start(3)
		until(20)
		s.wantCallsAfter(4900*time.Millisecond, 1)
		s.wantCallsAfter(resumeSlack, 2)
	})
}

func TestWatchersOfAHealthyRunLoadNoCheckpoint(t *testing.T) {
	t.Parallel()
	forEachTTL(t, "long run", func(s *service) {
		until(20.5)
		before := s.loads.Load()
		until(29.5)
		if got := s.loads.Load() - before; got > 0 {
			s.Errorf("got %d loads during the run, want none", got)
		}
	})
}
