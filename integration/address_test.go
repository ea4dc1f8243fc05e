package integration

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests in which an address starts to point to another server, as a DNS name or a virtual IP can.

// redis/go-redis #790; envoyproxy/ratelimit 1191: an address moved to another server, and clients
// did not notice. quorumlock treats that as a restart: the new server does not vote for MaxTTL.
func TestAddressMovesToAnotherServer(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	others := ForTest(t, 4)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	contested := f.startContest(a, "k")
	f.must(f.Nodes[0].RedirectTo(others.Nodes[0]))
	if contested.contenderWins(f, b, 2*ttl) {
		t.Error("the contender got the lock after one of five addresses moved")
	}
	f.wantHeld(contested.first)
	start := time.Now()
	for i, n := range f.Nodes[1:4] {
		f.must(n.RedirectTo(others.Nodes[i+1]))
	}
	f.wantNodeErrors(b, "other", 3, "restarted or flushed")
	if contested.contenderWins(f, b, 5*ttl) {
		if took := time.Since(start); took < ttl-100*time.Millisecond {
			t.Errorf("new servers voted after %v, want MaxTTL, %v", took, ttl)
		}
		f.unlock(contested.second)
	} else { // the holder repaired its key on the new servers in time
		f.wantHeld(contested.first)
		f.unlock(contested.first)
	}
	for _, n := range f.Nodes[:4] {
		f.must(n.RedirectTo(n))
	}
	f.unlock(f.lockWithin(4*ttl, b, "after"))
}

// A majority of the addresses point to other servers until those vote, and then point back. The old
// servers have lost no data, but do not know what was locked in the meantime.
func TestAddressesMovingBackAllowNoSecondHolder(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	others := ForTest(t, 3)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	f.unlock(f.mustTryLock(a, "before"))
	for i, n := range f.Nodes[:3] {
		f.must(n.RedirectTo(others.Nodes[i]))
	}
	contested := &contest{first: f.lockWithin(5*ttl, a, "k")}
	f.unlock(f.lockWithin(5*ttl, b, "meanwhile"))
	for _, n := range f.Nodes[:3] {
		f.must(n.RedirectTo(n))
	}
	if contested.contenderWins(f, b, 4*ttl) {
		f.unlock(contested.second)
		return
	}
	f.wantHeld(contested.first) // the holder repaired its key on the old servers in time
	f.unlock(contested.first)
}
