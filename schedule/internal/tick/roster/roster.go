package roster

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
)

const (
	// syncInterval is the time between two syncs. The second follows after firstInterval, so that
	// replicas that start together soon know each other.
	syncInterval, firstInterval = 10 * time.Second, time.Second
	// lifetime is how long a replica stays listed. It allows for one failed or skipped sync.
	lifetime = 25 * time.Second
	// MaxStaleness is how long other replicas may still count on one that has died.
	MaxStaleness = lifetime + syncInterval
	// inMemoryIdleTime is how long after its last tick or new job a replica stays on the roster of
	// in-memory nodes, so that tests can skip years of virtual time.
	inMemoryIdleTime = 2 * time.Minute

	// frontRanks is how many replicas watch a job, and how many have a turn of their own for a tick.
	frontRanks = 3
)

// A Roster is one Scheduler's view of the other replicas. Its methods may be called concurrently.
type Roster struct {
	ctx    context.Context // ends Run and all checks
	access backend.Access
	id     uint64               // the upper half is the identityHash; the lower half is random
	view   atomic.Pointer[view] // never nil
	used   atomic.Bool          // a job was added or a tick was due since the last sync

	mu     sync.Mutex // guards checks
	checks map[checkKey]*check
}

// A view is the result of one sync. It is not modified afterwards.
type view struct {
	at    time.Time
	own   summary
	added map[uint64]bool        // the digests of the jobs from Add that own covers
	peers [rowGroup + 1][]uint64 // the IDs of other replicas, by bucket
	small bool                   // a majority answered, and lists so few replicas that all watch every job
}

// lastsWhileIdle reports whether a replica without ticks and new jobs can skip a sync. It skips every
// second one, and only in a small fleet, where no job depends on noticing a dead watcher. The sync
// after firstInterval is never skipped.
func (v *view) lastsWhileIdle() bool {
	return v.small && time.Since(v.at).Round(syncInterval) == syncInterval
}

// New returns a Roster that knows no other replica until Run is called. It works until ctx ends.
func New(ctx context.Context, access backend.Access) *Roster {
	r := &Roster{ctx: ctx, access: access, checks: make(map[checkKey]*check),
		id: identityHash(access.Identity)<<32 | uint64(rand.Uint32())}
	r.view.Store(new(view))
	return r
}

func identityHash(identity string) uint64 { return hashOf(identity) >> 32 }

// Run keeps this replica listed while it has jobs. When the Roster's context ends, Run starts to
// remove the entry, and returns. Call it at most once.
func (r *Roster) Run(jobs func() []*Job) {
	id, listed := strconv.FormatUint(r.id, 36), false
	var usedAt time.Time
	for wait := firstInterval; ; wait = syncInterval {
		used := r.used.Swap(false)
		if used || r.access.Nodes.HasConnections() {
			usedAt = time.Now()
		}
		var current []*Job
		if r.ctx.Err() == nil && time.Since(usedAt) < inMemoryIdleTime {
			current = jobs()
		}
		if len(current) > 0 {
			if used || !r.view.Load().lastsWhileIdle() {
				r.sync(id, current)
			}
		} else if listed {
			r.view.Store(new(view))
			r.access.Store.LeaveRoster(id)
		}
		listed = len(current) > 0
		select {
		case <-time.After(wait):
		case <-r.ctx.Done():
			if listed {
				r.access.Store.LeaveRoster(id)
			}
			return
		}
	}
}

// sync renews this replica's entry, and replaces the view. After a failure it keeps a recent view:
// busy nodes would get even more work if all replicas ranked first.
func (r *Roster) sync(id string, jobs []*Job) {
	last := r.view.Load()
	v := &view{at: time.Now(), own: summarize(jobs), added: last.added}
	others, answered := r.access.Store.JoinRoster(r.ctx, id, v.own.String(), lifetime)
	if !answered && time.Since(last.at) < lifetime {
		return
	}
	v.small = answered && len(others) < frontRanks
	if v.own.digests != last.own.digests {
		v.added = make(map[uint64]bool)
		for _, j := range jobs {
			if j.group != rowGroup {
				v.added[j.digest] = true
			}
		}
	}
	for other, text := range others {
		peer, err := strconv.ParseUint(other, 36, 64)
		theirs := parseSummary(text)
		for group := range v.peers {
			if err == nil && v.own.matches(&theirs, group) {
				v.peers[group] = append(v.peers[group], peer)
			}
		}
	}
	r.view.Store(v)
}

// A Job ranks this replica among its peers for one job. A nil Job has no peers.
type Job struct {
	roster *Roster
	name   string
	hash   uint64 // of the name
	digest uint64 // of the name and the schedule
	group  int    // its bucket, or rowGroup
}

// NewJob returns the Job for a name and the description of its schedule. isRow says that the job
// comes from a Source. A nil Roster returns nil.
func (r *Roster) NewJob(name, schedule string, isRow bool) *Job {
	if r == nil {
		return nil
	}
	r.used.Store(true)
	j := &Job{roster: r, name: name, hash: hashOf(name), group: rowGroup}
	if !isRow {
		j.digest = hashOf(name + "\n" + schedule)
		j.group = int(j.hash % buckets)
	}
	return j
}

func (j *Job) peers() []uint64 {
	if j == nil {
		return nil
	}
	if v := j.roster.view.Load(); j.group == rowGroup || v.added[j.digest] {
		return v.peers[j.group]
	}
	return nil
}

// Peers returns how many other replicas with the job the roster lists.
func (j *Job) Peers() int { return len(j.peers()) }

// HasPeers reports whether the roster lists other replicas that have the job.
func (j *Job) HasPeers() bool { return len(j.peers()) > 0 }

// Watches reports whether this replica is one of the job's watchers.
func (j *Job) Watches() bool {
	rank, _ := j.rank(0)
	return rank < frontRanks
}

// rank returns how many peers come before this replica for the tick at a time in ms, but at most
// frontRanks. Unless rank is 0, owner is the ID of the first.
func (j *Job) rank(tick int64) (rank int, owner uint64) {
	peers := j.peers()
	if len(peers) == 0 {
		return 0, 0
	}
	key := mix(j.hash + uint64(tick))
	own := mix(key ^ j.roster.id)
	best := own
	for _, peer := range peers {
		score := mix(key ^ peer)
		if score < own {
			rank++
		}
		if score < best {
			best = score
			owner = peer
		}
	}
	return min(rank, frontRanks), owner
}
