package change

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/nodeplan"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// longTTL is the TTL of locks that a test needs to stay held, even on a busy machine.
const longTTL = 20 * time.Second

// A holder is a client with a lock and an Elector.
type holder struct {
	*redlock.Client
	list    nodeplan.List
	elector *schedule.Elector
	lock    *redlock.Lock
}

// In each deploy, a new client first waits in vain for the lock and the lease of the old client.
// It then takes over the lock by its handle, and the lease when the old client stops.
func TestLockAndLeaderPassThroughAChange(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ from, to, dies string }{
		{"A", "ABC", "A"}, {"ABC", "ABD", "AC"}, {"ABC", "ABCDE", "AB"},
	} {
		t.Run(tc.from+" to "+tc.to, func(t *testing.T) {
			t.Parallel()
			o := newOperator(t, longTTL, tc.from+tc.to)
			o.admit(list(tc.from), list(tc.from).Addrs)
			old := o.newHolder(list(tc.from))
			o.acquire(old)
			term := o.awaitLeader(old)
			for _, d := range o.plan(old.list, tc.to, "") {
				o.prepare(old.list, d)
				next := o.newHolder(d.List)
				o.wantExcluded(old, next)
				o.handOver(old, next)
				o.handOver(next, old)
				o.handOver(old, next)
				_, _ = old.elector.Close(), old.Close() // keys that they cannot release expire
				before := term
				if term = o.awaitLeader(next); term <= before {
					t.Errorf("token of the lease under %s: got %d, want more than %d",
						short(d.List), term, before)
				}
				o.awaitGate(d.List)
				old = next
			}

			// Renewal has brought the keys to the new nodes, so the first ones may go.
			o.awaitOnAllNodes(old)
			o.kill(list(tc.dies).Addrs...)
			o.wantExcluded(old, o.newHolder(old.list))
			if got := o.awaitLeader(old); got != term {
				t.Errorf("token of the lease without nodes %s: got %d, want %d", tc.dies, got, term)
			}
		})
	}
}

func (o *operator) newHolder(l nodeplan.List) *holder {
	o.Helper()
	c := o.client(short(l), l)
	elector, err := schedule.NewElector(c, "leader")
	if err != nil {
		o.Fatal(err)
	}
	o.Cleanup(func() { _ = elector.Close() })
	return &holder{Client: c, list: l, elector: elector}
}

func (o *operator) acquire(h *holder) {
	o.Helper()
	o.await("the lock under "+short(h.list), func() (err error) {
		h.lock, err = h.TryLock(o.Context(), "held")
		return err
	})
}

// awaitLeader waits until h is the leader, and returns the token of its lease.
func (o *operator) awaitLeader(h *holder) (token uint64) {
	o.Helper()
	o.await("a leader under "+short(h.list), func() error {
		leader, err := h.elector.Leader(o.Context())
		if err == nil && !leader.Self {
			err = fmt.Errorf("the leader is %s", leader.Identity)
		}
		token = leader.Token
		return errors.Join(err, h.elector.IsLeader(o.Context()))
	})
	return token
}

// wantExcluded checks that h keeps its lock and its lease for longer than their TTL, and that rival
// gets neither.
func (o *operator) wantExcluded(h, rival *holder) {
	o.Helper()
	ctx, cancel := context.WithTimeout(o.Context(), longTTL+2*time.Second)
	defer cancel()
	if _, err := rival.Lock(ctx, "held"); !errors.Is(err, context.DeadlineExceeded) {
		o.Fatalf("Lock under %s beside a holder under %s: got %v, want a timeout",
			short(rival.list), short(h.list), err)
	}
	if h.lock.Remaining() <= 0 {
		o.Fatalf("the lock under %s has ended: %v", short(h.list), context.Cause(h.lock.Context()))
	}
	if rival.elector.IsLeader(o.Context()) == nil {
		o.Fatalf("a leader under %s beside one under %s", short(rival.list), short(h.list))
	}
}

// handOver passes the lock by its handle. One node is no majority of three, so that handle is
// refused, and the lock is free after its TTL.
func (o *operator) handOver(from, to *holder) {
	o.Helper()
	token := from.lock.Token()
	handle := o.detach(from)
	err := o.resume(to, handle)
	// The handle lacks a node that answered late. A later renewal adds it, at the latest after a
	// TTL, which is three renewals.
	for range 6 {
		if len(from.list.Addrs) == 1 || !errors.Is(err, redlock.ErrInvalid) {
			break
		}
		if err := o.resume(from, handle); err != nil {
			o.Fatalf("Resume of a refused handle under %s: %v", short(from.list), err)
		}
		handle = o.detach(from)
		err = o.resume(to, handle)
	}
	what := fmt.Sprintf("Resume under %s of a handle from %s", short(to.list), short(from.list))
	switch {
	case len(from.list.Addrs) == 1 && !errors.Is(err, redlock.ErrInvalid):
		o.Fatalf("%s: got %v, want ErrInvalid", what, err)
	case len(from.list.Addrs) == 1:
		if o.acquire(to); to.lock.Token() <= token {
			o.Errorf("token after %s: got %d, want more than %d", what, to.lock.Token(), token)
		}
	case err != nil:
		o.Fatalf("%s: %v", what, err)
	case to.lock.Token() != token:
		o.Errorf("%s: got token %d, want %d", what, to.lock.Token(), token)
	}
	if _, err := from.Resume(o.Context(), handle); err == nil {
		o.Fatalf("after %s, the handle was resumed again", what)
	}
}

// detach returns a handle of h's lock, once the lock is on all nodes.
func (o *operator) detach(h *holder) string {
	o.Helper()
	o.awaitOnAllNodes(h)
	handle, err := h.lock.Detach()
	if err != nil {
		o.Fatal(err)
	}
	return handle
}

// resume sets h's lock from a handle. It calls Resume again while too few nodes answer.
func (o *operator) resume(h *holder, handle string) (err error) {
	o.Helper()
	o.await("an answer to Resume", func() error {
		if h.lock, err = h.Resume(o.Context(), handle); errors.Is(err, redlock.ErrNoQuorum) {
			return err
		}
		return nil
	})
	return err
}

// awaitOnAllNodes waits until each node of h that is not joining has the key of its lock, and h has
// renewed the lock since, so that it knows.
func (o *operator) awaitOnAllNodes(h *holder) {
	o.Helper()
	o.await("the key on all nodes of "+short(h.list), func() error {
		status, err := h.Inspect(o.Context(), "held")
		withKey := slices.DeleteFunc(status.PerNode,
			func(n redlock.NodeLock) bool { return n.Holder == "" })
		if err != nil || len(withKey) < len(h.list.Addrs)-len(h.list.Joining) {
			return fmt.Errorf("only on %+v, error %v", withKey, err)
		}
		return nil
	})
	until := h.lock.Until()
	o.await("a renewal", func() error {
		if !h.lock.Until().After(until.Add(time.Second)) {
			return fmt.Errorf("valid for %v", h.lock.Remaining())
		}
		return nil
	})
}
