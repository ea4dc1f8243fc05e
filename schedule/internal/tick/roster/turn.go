package roster

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

const (
	// A turn is how long a replica leaves a tick to each replica that ranks before it. It is halved
	// until it is at most an eighth of the tick's time. Below minTurn, no replica waits.
	maxTurn, minTurn = 200 * time.Millisecond, 50 * time.Millisecond
	// maxBusyWait is how long for each of its ranks a replica waits at most for busy replicas.
	maxBusyWait = 3 * time.Second
	// slowTurns is the pause after a slow check. More checks would take time from the owners' claims.
	slowTurns = 10
)

// AwaitTurn blocks until this replica should claim the tick at a time in ms, or has seen that the
// tick is taken. It returns early if ctx ends or the client is closed. timeLeft is how much longer
// the tick may be claimed. The wait counts from now, because an owner is usually just as late.
//
// In a burst an owner needs longer than a turn, and more claims would only slow it down. So a
// replica waits another turn while its checks show that the owner takes other ticks. Behind the
// front ranks, it also waits while any replica takes ticks, and while its checks fail or are slow:
// the claims of the front ranks are then slow too.
func (j *Job) AwaitTurn(ctx context.Context, at int64, timeLeft time.Duration) Sighting {
	if j == nil {
		return Sighting{}
	}
	r, turn := j.roster, turnFor(timeLeft)
	r.used.Store(true)
	rank, owner := j.rank(at)
	if rank == 0 || turn < minTurn {
		return Sighting{}
	}
	end := time.Now().Add(min(time.Duration(rank)*maxBusyWait, timeLeft/2))
	for wait := time.Duration(rank) * turn; time.Until(end) >= wait; {
		c, i := r.join(checkKey{at, wait, turn}, j.name, owner)
		select {
		case <-c.done:
		case <-ctx.Done():
			return Sighting{}
		case <-r.access.Done:
			return Sighting{}
		}
		seen := c.seen[i]
		frontIsBusy := c.slow || len(c.busy) > 0 || seen.failed
		busy := c.busy[owner] || (rank == frontRanks && frontIsBusy)
		if seen.Owner != "" || !busy {
			return seen
		}
		wait = turn
		if rank == frontRanks && c.slow && time.Until(end) >= slowTurns*turn {
			wait = slowTurns * turn
		}
	}
	return Sighting{}
}

// turnFor returns the length of a turn for a tick that has the given time left.
func turnFor(timeLeft time.Duration) time.Duration {
	turn := maxTurn
	for turn >= minTurn && turn > timeLeft/8 {
		turn /= 2
	}
	return turn
}

// A check is one peek at all ticks that are due at the same time and wait equally long.
type check struct {
	ticks  []jobstore.TickID
	owners []uint64 // of each tick

	done chan struct{}   // closed when the fields below are set
	seen []Sighting      // of each tick
	busy map[uint64]bool // by owner, if any of its ticks is taken: whether it took one itself
	slow bool            // it has ended more than a turn after its time
}

type checkKey struct {
	at         int64
	wait, turn time.Duration
}

// join adds a tick to a check, and returns its index there. A new check starts after key.wait.
func (r *Roster) join(key checkKey, job string, owner uint64) (*check, int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.checks[key]
	if c == nil {
		c = &check{done: make(chan struct{}), busy: make(map[uint64]bool)}
		r.checks[key] = c
		due := time.Now().Add(key.wait)
		time.AfterFunc(key.wait, func() { r.runCheck(key, c, due) })
	}
	c.ticks = append(c.ticks, jobstore.TickID{Job: job, At: key.at})
	c.owners = append(c.owners, owner)
	return c, len(c.ticks) - 1
}

func (r *Roster) runCheck(key checkKey, c *check, due time.Time) {
	r.mu.Lock()
	delete(r.checks, key)
	r.mu.Unlock()
	c.seen = peeker{store: r.access.Store, patience: key.turn}.peek(r.ctx, c.ticks)
	c.slow = time.Since(due) > key.turn
	for i, seen := range c.seen {
		if owner := c.owners[i]; seen.Owner != "" && !c.busy[owner] {
			c.busy[owner] = identityHash(vote.Identity(seen.Owner)) == owner>>32
		}
	}
	close(c.done)
}
