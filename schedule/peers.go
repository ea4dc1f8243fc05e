package schedule

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// headStart is how long after a tick's instant a replica leaves it to a peer. The peer's commit has to
	// be at the nodes first, which takes one round trip more than a claim.
	headStart = 10 * time.Millisecond
	// mostPeers bounds what a job remembers.
	mostPeers = 16
)

// peers are the replicas that were seen to get ticks of a job. For each tick all replicas rank themselves
// and their peers in the same order (rendezvous hashing), and the first has a head start. So votes seldom
// split, and the others need only one question to find the tick taken (ADR 0025).
//
// It is a hint: every replica still claims every tick, and the nodes decide. The zero value has no peers.
type peers struct {
	mu         sync.Mutex // guards identities
	identities []string   // the one that got a tick last is at the end
}

// A ranking is the order of the replicas at one tick.
type ranking struct {
	job  string
	tick int64 // ms
}

// compare orders two identities.
func (r ranking) compare(a, b string) int { return cmp.Compare(r.of(a), r.of(b)) }

// of is a replica's place. Replicas of different versions should agree on it.
func (r ranking) of(identity string) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\n%s\n%d", identity, r.job, r.tick))
	return binary.BigEndian.Uint64(sum[:])
}

// ahead reports whether a peer ranks before this replica.
func (p *peers) ahead(r ranking, self string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.identities, func(peer string) bool { return r.compare(peer, self) < 0 })
}

// note takes in who got a tick. If another one ranked first, it has let its tick go and is forgotten. So a
// replica that is gone delays a job only once.
func (p *peers) note(r ranking, winner string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := slices.MinFunc(append(p.identities, winner), r.compare)
	kept := slices.DeleteFunc(p.identities, func(peer string) bool { return peer == first || peer == winner })
	p.identities = append(kept[max(len(kept)+1-mostPeers, 0):], winner)
}
