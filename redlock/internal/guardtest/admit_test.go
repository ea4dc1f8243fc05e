package guardtest

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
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
			fixture.InBubble(t, 2, func(f *fixture.Fake) { // a lock needs both nodes
				n := f.Nodes[0]
				var copies []fakenode.Executed
				n.OnExecuted(func(e fakenode.Executed) { copies = append(copies, e) })
				a := f.Process(redlock.Config{})
				f.WantErr(a.Admit(f.Context()))
				synctest.Wait()
				n.OnExecuted(nil)
				f.WarmUp(&a.User)
				time.Sleep(time.Second)
				lose(n)
				f.WantErr(f.TryLock(&a.User, "first"), redlock.ErrNoQuorum)
				time.Sleep(time.Second)
				for _, e := range copies {
					e.Replay()
				}
				f.WantErr(f.TryLock(&f.Process(redlock.Config{}).User, "k"), redlock.ErrNoQuorum)
			})
		})
	}
}

func TestAFailedAdmitMatchesErrNoQuorum(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.Nodes[0].Faults().Down(true)
		f.WantErr(u.Admit(f.Context()), redlock.ErrNoQuorum)
	})
}

// The steps of all calls and of the clients' first handshakes interleave.
func TestConcurrentAdmitsSucceed(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		for i, n := range f.Nodes {
			n.Faults().DelayRequests(fakenode.Jitter(uint64(i), 0, time.Millisecond))
		}
		var operators sync.WaitGroup
		for i := range time.Duration(8) {
			a := f.Process(redlock.Config{TTL: (1 + i) * time.Second})
			operators.Go(func() { f.WantErr(a.Admit(f.Context())) })
		}
		operators.Wait()
	})
}

// The test follows docs/redis.md#ending-a-quarantine. Its clients restart one at a time.
func TestTheStepsThatLowerMaxTTL(t *testing.T) {
	t.Parallel()
	const long, short = 2 * time.Minute, 10 * time.Second
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		start := func(maxTTL time.Duration) *fixture.Process {
			return f.Process(redlock.Config{MaxTTL: maxTTL})
		}
		clients := []*fixture.Process{start(long), start(long)}
		var last uint64
		lockOnEach := func() {
			for _, c := range clients {
				l, err := c.Lock(f.WithTimeout(short+time.Second), "k")
				if err != nil {
					f.Fatal(err)
				}
				if l.Token() <= last {
					f.Errorf("got the token %d after %d", l.Token(), last)
				}
				last = l.Token()
				f.WantErr(l.Unlock(f.Context()))
			}
		}
		admit := func(maxTTL time.Duration) {
			operator := start(maxTTL)
			f.WantErr(operator.Admit(f.Context()))
			f.WantErr(operator.Close())
			lockOnEach()
		}
		deploy := func() {
			for i, c := range clients {
				f.WantErr(c.Close())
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
		for _, n := range f.Nodes {
			n.RestartEmpty()
		}
		lockOnEach()
	})
}
