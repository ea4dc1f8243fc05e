package integration

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/redlock"
)

// These tests show that the history checker can fail. They break locks on real nodes by doing what
// the documentation forbids. Without that misuse, the same steps give a legal history.

// A recorder builds a history from the steps of a test, all on the lock "k".
type recorder struct {
	*fixture
	history history
}

// tryLock makes one attempt, records it, and reports whether it succeeded.
func (r *recorder) tryLock(
	client int, c *redlock.Client, opts ...redlock.LockOption,
) (*redlock.Lock, bool) {
	e := entry{Client: client, Kind: kindAcquired, Name: "k", Call: monotonic.Now()}
	l, err := c.TryLock(r.Context(), "k", opts...)
	e.Return = monotonic.Now()
	if err != nil {
		e.Kind = kindFailed
	} else {
		e.Token = l.Token()
	}
	r.history.entries = append(r.history.entries, e)
	return l, err == nil
}

// observe records that the lock is still held, if it is.
func (r *recorder) observe(client int, l *redlock.Lock) {
	e := entry{Client: client, Kind: kindHeld, Name: "k", Token: l.Token(), Call: monotonic.Now()}
	if l.Remaining() > 0 {
		e.Return = monotonic.Now()
		r.history.entries = append(r.history.entries, e)
	}
}

func (r *recorder) release(client int, l *redlock.Lock) {
	e := entry{Client: client, Kind: kindEnded, Name: "k", Token: l.Token(), Call: monotonic.Now()}
	r.unlock(l)
	e.Return = monotonic.Now()
	r.history.entries = append(r.history.entries, e)
}

func TestTheCheckerCatchesBrokenLocks(t *testing.T) {
	t.Parallel()
	const ttl = 30 * time.Second
	// In twoClients, client a locks, the function between runs, and client b tries to lock. Both
	// clients use the same five nodes.
	twoClients := func(between func(*recorder)) func(r *recorder, a, b *redlock.Client) {
		return func(r *recorder, a, b *redlock.Client) {
			first, ok := r.tryLock(0, a, redlock.WithoutRenewal())
			if !ok {
				r.Fatal("the first client did not get the lock")
			}
			if between != nil {
				between(r)
			}
			r.tryLock(1, b, redlock.WithoutRenewal())
			r.observe(0, first)
		}
	}
	restart := func(r *recorder) {
		each(r.fixture, 3, r.Nodes, (*Node).Kill)
		each(r.fixture, 3, r.Nodes, (*Node).StartEmpty)
	}
	for name, tc := range map[string]struct {
		a, b     redlock.Config
		nodes    func(addrs []string) (a, b []string) // nil means that both use all nodes
		scenario func(r *recorder, a, b *redlock.Client)
		legal    bool
	}{
		"correct":                        {scenario: twoClients(nil), legal: true},
		"correct, nodes restarted empty": {scenario: twoClients(restart), legal: true},
		"no guard, nodes restarted empty": {
			a:        redlock.Config{DisableRestartGuard: true},
			b:        redlock.Config{DisableRestartGuard: true},
			scenario: twoClients(restart),
		},
		"key deleted by another client": {
			scenario: twoClients(func(r *recorder) { r.sendToNodes(5, "DEL", "k") }),
		},
		"different node lists": {
			nodes:    func(addrs []string) (a, b []string) { return addrs[:3], addrs[2:] },
			scenario: twoClients(nil),
		},
		"keys overwritten on a majority": {
			scenario: twoClients(func(r *recorder) { r.overwrite(3) }),
		},
		"correct, one after the other": {
			scenario: func(r *recorder, a, b *redlock.Client) {
				for client, c := range []*redlock.Client{a, b} {
					l, ok := r.tryLock(client, c)
					if !ok {
						r.Fatal("did not get the lock")
					}
					r.observe(client, l)
					r.release(client, l)
					r.waitKeyGone(10*time.Second, "k")
				}
			}, legal: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &recorder{fixture: newFixture(t, 5)}
			tc.a.TTL, tc.b.TTL = ttl, ttl
			tc.a.NodeTimeout, tc.b.NodeTimeout = time.Second, time.Second
			r.admittedClient(redlock.Config{TTL: ttl})
			if tc.nodes != nil {
				tc.a.Addrs, tc.b.Addrs = tc.nodes(r.Addrs())
			}
			tc.scenario(r, r.newClient(tc.a), r.newClient(tc.b))
			result, htmlPath, err := r.history.check("misuse-" + strings.ReplaceAll(name, " ", "-"))
			r.must(err)
			if htmlPath != "" {
				r.must(os.Remove(htmlPath)) // the failure was expected
			}
			want := porcupine.Illegal
			if tc.legal {
				want = porcupine.Ok
			}
			if result != want {
				t.Errorf("porcupine says %v, want %v, for %+v", result, want, r.history.entries)
			}
		})
	}
}

// overwrite removes the holder's key from the first count nodes. It repeats that until the key
// stays away, because a late request from the holder can restore it once on a busy node.
func (r *recorder) overwrite(count int) {
	r.waitFor(20*time.Second, "the key is gone", func() bool {
		r.sendToNodes(count, "SET", "k", "foreign", "PX", 1)
		return r.eventually(time.Second, func() bool {
			return strings.Join(r.owners("k")[:count], "") == ""
		})
	})
}
