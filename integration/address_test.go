package integration

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests in which an address starts to point to another server, as a DNS name or a virtual IP can.

// redis/go-redis 790; envoyproxy/ratelimit 1191: an address moved to another server, and clients
// did not notice. quorumlock treats that as a restart: the new server does not vote for MaxTTL.
func TestAnAddressThatLeadsToAnotherServer(t *testing.T) {
	t.Parallel()
	r := on(t, 5)
	strangers := ForTest(t, 4)
	a, b := r.admitted(redlock.Config{}), r.open(redlock.Config{})
	s := r.contest(a, "k")
	r.must(r.Nodes[0].LeadTo(strangers.Nodes[0]))
	if s.rival(r, b, 2*ttl) {
		t.Error("one of five addresses leads elsewhere, and the rival has it")
	}
	r.held(s.first)
	began := time.Now()
	for i, n := range r.Nodes[1:4] {
		r.must(n.LeadTo(strangers.Nodes[i+1]))
	}
	r.says(b, "other", 3, "restarted or flushed")
	if s.rival(r, b, 5*ttl) {
		if took := time.Since(began); took < ttl-100*time.Millisecond {
			t.Errorf("a vote of servers that were met %v ago, want MaxTTL, %v", took, ttl)
		}
		r.free(s.second)
	} else { // the holder repaired its key on the new servers in time
		r.held(s.first)
		r.free(s.first)
	}
	for _, n := range r.Nodes[:4] {
		r.must(n.LeadTo(n))
	}
	r.free(r.takeWithin(4*ttl, b, "after"))
}

// A majority of the addresses point to other servers until those vote, and then point back. The old
// servers have lost no data, but do not know what was locked in the meantime.
func TestAddressesThatLeadBackMakeNoSecondHolder(t *testing.T) {
	t.Parallel()
	r := on(t, 5)
	strangers := ForTest(t, 3)
	a, b := r.admitted(redlock.Config{}), r.open(redlock.Config{})
	r.free(r.take(a, "before"))
	for i, n := range r.Nodes[:3] {
		r.must(n.LeadTo(strangers.Nodes[i]))
	}
	s := &struggle{first: r.takeWithin(5*ttl, a, "k")}
	r.free(r.takeWithin(5*ttl, b, "meanwhile"))
	for _, n := range r.Nodes[:3] {
		r.must(n.LeadTo(n))
	}
	if s.rival(r, b, 4*ttl) {
		r.free(s.second)
		return
	}
	r.held(s.first) // the holder repaired its key on the old servers in time
	r.free(s.first)
}

// If two addresses start to point to the same server, they have only one vote.
func TestAnAddressThatLeadsToAServerThatIsANodeAlready(t *testing.T) {
	t.Parallel()
	r := on(t, 3)
	c := r.admitted(redlock.Config{})
	r.free(r.take(c, "k"))
	r.must(r.Nodes[0].LeadTo(r.Nodes[1]))
	r.free(r.takeWithin(3*ttl, c, "k")) // needs the votes of both servers
	r.must(r.Nodes[2].Kill())
	if round := r.refused(c, "k", redlock.ErrNoQuorum); round.Votes > 1 {
		t.Errorf("%d votes of one server", round.Votes)
	}
}
