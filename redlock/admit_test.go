package redlock_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestNoCopyOfAdmitEndsALaterQuarantine(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*fakenode.Node){
		"a flush":      (*fakenode.Node).Flush,
		"a restart":    (*fakenode.Node).Restart,
		"a clock step": func(n *fakenode.Node) { n.StepClock(time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 2, func(f *fixture) { // a lock needs both nodes
				n := f.nodes[0]
				var copies []fakenode.Executed
				n.OnExecuted(func(e fakenode.Executed) { copies = append(copies, e) })
				a := f.process(redlock.Config{})
				f.wantErr(a.Admit(f.Context()))
				synctest.Wait()
				n.OnExecuted(nil)
				f.warmUp(&a.user)
				time.Sleep(time.Second)
				lose(n)
				f.wantErr(f.tryLock(&a.user, "first"), redlock.ErrNoQuorum)
				time.Sleep(time.Second)
				for _, e := range copies {
					e.Replay()
				}
				f.wantErr(f.tryLock(&f.process(redlock.Config{}).user, "k"), redlock.ErrNoQuorum)
			})
		})
	}
}

func TestAFailedAdmitMatchesErrNoQuorum(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		f.nodes[0].Faults().Down(true)
		f.wantErr(u.Admit(f.Context()), redlock.ErrNoQuorum)
	})
}

// The steps of all calls and of the clients' first handshakes interleave.
func TestConcurrentAdmitsSucceed(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		for i, n := range f.nodes {
			n.Faults().DelayRequests(fakenode.Jitter(uint64(i), 0, time.Millisecond))
		}
		var operators sync.WaitGroup
		for i := range time.Duration(8) {
			a := f.process(redlock.Config{TTL: (1 + i) * time.Second})
			operators.Go(func() { f.wantErr(a.Admit(f.Context())) })
		}
		operators.Wait()
	})
}

// The test follows docs/redis.md#ending-a-quarantine. Its clients restart one at a time.
func TestTheStepsThatLowerMaxTTL(t *testing.T) {
	t.Parallel()
	const long, short = 2 * time.Minute, 10 * time.Second
	inBubble(t, 3, func(f *fixture) {
		start := func(maxTTL time.Duration) *process {
			return f.process(redlock.Config{MaxTTL: maxTTL})
		}
		clients := []*process{start(long), start(long)}
		var last uint64
		lockOnEach := func() {
			for _, c := range clients {
				l, err := c.Lock(f.withTimeout(short+time.Second), "k")
				if err != nil {
					f.Fatal(err)
				}
				if l.Token() <= last {
					f.Errorf("got the token %d after %d", l.Token(), last)
				}
				last = l.Token()
				f.wantErr(l.Unlock(f.Context()))
			}
		}
		admit := func(maxTTL time.Duration) {
			operator := start(maxTTL)
			f.wantErr(operator.Admit(f.Context()))
			f.wantErr(operator.Close())
			lockOnEach()
		}
		deploy := func() {
			for i, c := range clients {
				f.wantErr(c.Close())
				clients[i] = start(short)
				lockOnEach()
			}
		}
		admit(long)

		time.Sleep(long)
		deploy()
		admit(short)
		deploy()

		time.Sleep(time.Second)
		for _, n := range f.nodes {
			n.RestartEmpty()
		}
		lockOnEach()
	})
}
