package claim

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
)

// maxPeers bounds the number of peers that are tracked per job.
const maxPeers = 16

// peers tracks the replicas that have recently won ticks of a job. For each tick, all replicas rank
// themselves and their peers in the same order (rendezvous hashing). The replica that ranks first
// gets a head start. Votes then rarely split, and the other replicas find the tick taken in one
// round.
//
// The ranking is only a hint: every replica still claims every tick, and the nodes decide. Claim
// uses the ranking only while the roster lists no peers for the job. The zero value has no peers.
type peers struct {
	mu         sync.Mutex // guards identities
	identities []string   // the most recent winner is last
}

// A ranking orders the replicas for one tick.
type ranking struct {
	job  string
	tick int64 // see Tick.ID
}

// compare orders two identities.
func (r ranking) compare(a, b string) int { return cmp.Compare(r.score(a), r.score(b)) }

// score returns a replica's sort key. Keep it stable: replicas of different versions should agree.
func (r ranking) score(identity string) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\n%s\n%d", identity, r.job, r.tick))
	return binary.BigEndian.Uint64(sum[:])
}

// ahead reports whether any peer ranks before this replica.
func (p *peers) ahead(r ranking, self string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.identities, func(peer string) bool {
		return r.compare(peer, self) < 0
	})
}

// recordWinner adds the winner of a tick.
//
// recordWinner also drops the peer that ranked first, if that peer did not win. Suppose that
// replica B ranks first for 03:00, but A wins. B has not used its head start, and may have stopped.
// If B stayed in the list, further ticks would wait for B in vain.
func (p *peers) recordWinner(r ranking, winner string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := slices.MinFunc(append(p.identities, winner), r.compare)
	kept := slices.DeleteFunc(p.identities, func(peer string) bool {
		return peer == first || peer == winner
	})
	p.identities = append(kept[max(len(kept)+1-maxPeers, 0):], winner)
}
