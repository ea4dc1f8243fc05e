package claim

import (
	"math/rand/v2"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// This file has the waits of a claim and its commit. They derive from these times:
//
//   - "The time left" is how much longer the tick may be claimed; see Tick.TimeLeft.
//   - "The tick's time" is the total for the claim: the time left at the moment when the tick is
//     due.
//   - NodeTimeout limits one request to a node. Package internal/nodes/timing derives NodeTimeout,
//     and describes the waits within a request.
//   - "A round" is how long a majority of the nodes has recently taken to answer. slowestRound is
//     the slowest recent round of this job, and latestRound is the latest round of any job.
//
// A tick that is due goes through the following waits, in this order. Where a row has two limits,
// the shorter applies.
//
//	Wait                    Lasts at most                            See
//	the turns of peers      half of the time left                    roster.Job.AwaitTurn
//	a faster peer           a sixth of the tick's time, or 300 ms    slowDelayLeft
//	a peer's head start     a tenth of the tick's time, or 10 ms     headStartLeft
//	a permit of the Window  the time left                            queueOffset
//	the rest of a burst     a quarter of the time left, or 1 s       awaitBurst
//	the claim lock          2 x NodeTimeout, or the time left        acquireDeadline
//	the commit              NodeTimeout                              jobstore.Store.CommitTick
//	the run lock            2 x NodeTimeout                          redlock.Client.TryLock
//	the pause after a try   usually 50 ms                            pauseAfter
//
// The commit goes to the nodes that granted the claim lock. Once one of those nodes has answered,
// the wait for the others ends at the latest when the claim lock expires; see claimTTL.
//
// The waits for the commit and for the run lock continue even if no time is left or the caller's
// context ends, because no other replica can start a tick that this replica has committed.

// How long a claim is retried.

// A claim gives up shortly before the job's next tick, and maxNextMargin is the upper limit of that
// margin. gocron sets the timer for the next tick only after the claim returns. If the claim
// returned after the next tick was due, gocron would drop that tick.
const maxNextMargin = 50 * time.Millisecond

// TimeLeft returns how much longer the tick may be claimed: until Grace expires or the job's next
// tick is near.
func (t Tick) TimeLeft(now time.Time) time.Duration {
	left := t.local.Add(t.Grace).Sub(now)
	if !t.Next.IsZero() {
		left = min(left, t.Next.Sub(now)-t.nextMargin())
	}
	return left
}

// nextMargin returns how long before the next tick a claim gives up, or 0 if there is none.
func (t Tick) nextMargin() time.Duration { return min(max(t.Interval()/4, 0), maxNextMargin) }

// ownerOvertime returns the extra time that a try gets to wait for votes, if this replica has
// already sent a commit without starting the tick.
//
// Suppose that a job runs every second, which leaves 950 ms for a claim. The commit waits 900 ms
// for a node that does not answer, and fails. Only this replica can now start the tick, and it has
// about 50 ms for another try. Without the extra time, that try could time out a few milliseconds
// before its votes arrive, and the tick would not run on time.
func (t Tick) ownerOvertime() time.Duration { return t.nextMargin() / 2 }

// maxFinishTime bounds finishCommit. gocron's Shutdown waits 10 s for a job by default.
const maxFinishTime = 4 * time.Second

// maxRequestWait is how long a replica tries to claim a request, at most.
const maxRequestWait = spec.MaxDefaultGrace

// owedClaimTime returns how long ClaimOwed keeps trying. An owed tick may start however late it is,
// so Grace cannot serve as the limit. The limit is the longest TTL of a claim lock instead. If
// another replica has died with that lock, the lock expires within this time.
func (c *Claimer) owedClaimTime() time.Duration { return c.maxClaimTTL() }

// The waits before the first try.

// maxSlowDelay limits how long a slow replica lets a peer go first; see slowDelayLeft. The next
// replica in the roster waits up to 200 ms for its turn. The delay must be longer than that wait,
// or the slow replica would still claim first.
const maxSlowDelay = 300 * time.Millisecond

// slowDelayLeft returns how much longer this replica should delay its claim, so that a faster peer
// can take the tick. Only a slow replica delays its claim. A replica is slow if its claim and its
// commit, which take one round each, would last longer than the tick may be claimed.
//
// Suppose that a job runs every second, and that this replica needs 700 ms for a round. Its commit
// would end after 1.4 s, when the next tick is already due. Its locks would block that next tick on
// all replicas.
//
// The peers may be just as slow, and this replica may have to claim the tick after all. So the
// result is 0 if the delay would leave too little time for one round.
func (c *Claimer) slowDelayLeft(t Tick) time.Duration {
	total := t.TimeLeft(t.local)
	round := c.slowestRound()
	delay := min(total/6, maxSlowDelay)
	if 2*round <= total || delay+round >= total || !c.Rank.HasPeers() {
		return 0
	}
	return delay - max(c.Now().Sub(t.local), 0)
}

// headStart is how long after the scheduled time a replica waits for a higher-ranked peer. In that
// time, the peer should complete the round trip of its claim, and send its commit. This replica's
// claim then finds the tick taken, and does not compete with the peer.
const headStart = 10 * time.Millisecond

// headStartLeft returns what remains of a peer's head start. The head start takes at most a tenth
// of the time available for the claim.
func (t Tick) headStartLeft(now time.Time) time.Duration {
	return min(headStart, t.TimeLeft(t.local)/10) - max(now.Sub(t.local), 0)
}

// queueDelay returns a random time of up to a quarter of timeLeft. The Window orders waiting claims
// by their time of arrival plus this delay.
//
// The delay is random so that replicas claim their ticks in different orders, and rarely collide.
// The delay depends on timeLeft so that a tick with one second left does not wait behind ticks with
// 30 seconds left.
func queueDelay(timeLeft time.Duration) time.Duration { return rand.N(max(timeLeft/4, 1)) }

// maxBurstWait bounds awaitBurst.
const maxBurstWait = time.Second

// The limits of one try.

// acquireDeadline returns when a try stops waiting for the claim lock. That is normally after twice
// NodeTimeout, because the lock can take two rounds: one for the votes, and one to raise the
// fencing token. If tickDeadline is earlier, the result is tickDeadline. But a tickDeadline that
// has already passed is ignored, so that a tick without time left still gets one try.
func (c *Claimer) acquireDeadline(tickDeadline time.Time) time.Time {
	now := time.Now()
	until := now.Add(2 * c.Access.NodeTimeout)
	if tickDeadline.After(now) && tickDeadline.Before(until) {
		return tickDeadline
	}
	return until
}

// These constants set the TTL of a claim lock. The lock must last until the commit is confirmed.
// But if a replica dies while it holds the lock, the job is blocked until the lock expires. So the
// TTL is short while the nodes answer quickly, and grows when they are slow.
//
// If all nodes are slow, a try waits for their answers even after its lock has expired. The try
// thereby measures how slow the nodes are, and the next lock gets a longer TTL.
const (
	// minBaseTTL and maxBaseTTL bound the TTL of a claim lock on fast nodes.
	minBaseTTL, maxBaseTTL = 20 * time.Millisecond, time.Second
	// On slow nodes, the TTL is roundsPerTTL times the duration of a round. That leaves a margin
	// even for ClaimLate, which takes four steps: claim lock, read, commit and run lock.
	roundsPerTTL = 8
)

// baseTTL returns the TTL of the claim lock for an on-time tick on fast nodes: a quarter of Grace,
// within bounds. Suppose that two replicas in a row die while they hold the lock. Their locks block
// the tick for half of its Grace or less, so a third replica can still run the tick.
func baseTTL(grace time.Duration) time.Duration {
	return min(max(grace/4, minBaseTTL), maxBaseTTL)
}

// claimTTL returns the TTL of the next claim lock: base, or more if the nodes are slow.
func (c *Claimer) claimTTL(base time.Duration) time.Duration {
	return min(max(base, c.neededTTL()), c.maxClaimTTL())
}

// neededTTL returns the TTL that the recent rounds call for.
func (c *Claimer) neededTTL() time.Duration {
	round := max(c.slowestRound(), c.latestRound())
	return min(roundsPerTTL*round, c.maxClaimTTL())
}

// maxClaimTTL returns the longest TTL of a claim lock, which is within MaxTTL.
func (c *Claimer) maxClaimTTL() time.Duration { return 4 * c.Access.NodeTimeout }

// expiresTooSoon reports whether the claim lock that was just won would expire before a commit is
// confirmed. The caller then sends no commit, and claims again with a longer TTL.
//
// Suppose that the TTL is 250 ms, and that a round has just taken 300 ms. The commit would be
// confirmed too late, so this try could not start the tick. But the commit's record would still
// keep other replicas from starting the tick.
//
// The result is false if the next lock would not get a longer TTL. Suppose that one round stalls
// for longer than the maximum TTL. slowestRound returns that duration for the next minute, even if
// the nodes are fast again. Every lock would seem too short, and the replica would commit nothing
// during that minute.
func (c *Claimer) expiresTooSoon(out jobstore.Outcome, ttl time.Duration) bool {
	return c.Access.Engine.Validity(ttl, out.Started) < c.slowestRound() && c.neededTTL() > ttl
}

// readLimit returns how long a late claim waits for the records of all nodes.
//
// The late claim holds the claim lock, so no tick of the job can start during this wait. The limit
// is therefore a quarter of the time for which a tick may be claimed, even if NodeTimeout is much
// longer. There are two lower bounds. One is four times as long as the late claim has taken so far,
// which allows for slow nodes. The other is DefaultMinorityWait (250 ms).
func (l *LateClaim) readLimit() time.Duration {
	tickTime := l.newest.TimeLeft(l.newest.local)
	return max(tickTime/4, 4*time.Since(l.sentAt), redlock.DefaultMinorityWait)
}

// The pauses between two tries.

const (
	// minRetryDelay and maxRetryDelay bound the backoff.
	minRetryDelay = 2 * time.Millisecond
	maxRetryDelay = 50 * time.Millisecond
	// splitRounds is how many rounds a replica pauses after a split vote in which it has released
	// its nodes. The replica with the most votes needs that time to get the lock on those nodes,
	// and to commit. An earlier try would split the votes again.
	splitRounds = 3
	// lateClaimPoll is the time between two tries while this replica has a late claim.
	lateClaimPoll = 5 * time.Millisecond
	// runLockInterval is the time between two tries of a request that waits for the run lock.
	runLockInterval = 250 * time.Millisecond
)

// A retryTiming spaces the tries of one claim.
type retryTiming struct {
	total    time.Duration // from the start of the claim to deadline
	deadline time.Time
	backoff  time.Duration
	// unfinished means that some try has sent a commit, but has not started the tick. This replica
	// may then be the only one that can start the tick. So the claim goes to the front of the
	// Window's queue, takes no extra pause after a split vote, and keeps its slot.
	unfinished bool
}

// queueOffset returns how far the next try moves back in the Window's queue.
func (r *retryTiming) queueOffset() time.Duration {
	if r.unfinished {
		return -r.total // before all other claims
	}
	return queueDelay(time.Until(r.deadline))
}

// pauseAfter records a failed try and how long it took, and returns the pause before the next.
func (r *retryTiming) pauseAfter(last result, took, round time.Duration) time.Duration {
	r.unfinished = r.unfinished || last.unfinished
	if last.wait > 0 {
		r.backoff = 0
		return last.wait
	}
	// The backoff doubles with each failed try, up to maxRetryDelay. Within that limit, it is at
	// least twice as long as the last try took. A try takes about one round, and a replica that has
	// won the claim lock needs two more rounds: one to commit, and one for the run lock.
	r.backoff = min(max(2*r.backoff, minRetryDelay, 2*took), maxRetryDelay)
	if last.split && !r.unfinished {
		return max(r.backoff, min(splitRounds*round, time.Until(r.deadline)/4))
	}
	return r.backoff
}

// pauseForOwner returns how long this replica sends no claim, so that the owner of a halfCommit can
// get the claim lock. One TTL of that lock is enough for the owner's claim and commit.
//
// The pause stays the same as the tick's time runs out. With ever shorter pauses, the other
// replicas would take the lock so often that the owner would never get it.
func (c *Claimer) pauseForOwner(t Tick) time.Duration {
	return max(min(c.claimTTL(baseTTL(t.Grace)), t.TimeLeft(t.local)/4), minRetryDelay)
}

// pauseForAbsentOwner is like pauseForOwner, but shortens the pause to leave time for one last try.
// Suppose that the owner of a halfCommit has died, and that the node that could not be read comes
// back during the pause. If that node lacks the owner's record, the last try can start the tick.
func (c *Claimer) pauseForAbsentOwner(t Tick) time.Duration {
	pause := c.pauseForOwner(t)
	if untilLastTry := t.TimeLeft(c.Now()) - c.rivalTryTime(); untilLastTry > 0 {
		return min(pause, untilLastTry)
	}
	return pause
}

// pauseForNode returns the pause between two reads of the tick's records, while this replica waits
// for a failed node; see halfCommit. A read takes no lock, and does not hinder the halfCommit's
// owner. So this pause can get shorter as the tick's time runs out.
//
// Suppose that the owner is dead, and that the node comes back shortly before Grace ends. With a
// fixed pause, all replicas might notice the node only in their last try. If they then split the
// votes, no time would be left for another try.
func (c *Claimer) pauseForNode(t Tick) time.Duration {
	return min(c.pauseForAbsentOwner(t), max(t.TimeLeft(c.Now())/4, c.rivalTryTime()))
}

// rivalTryTime returns the time for a read, a claim, and a margin.
func (c *Claimer) rivalTryTime() time.Duration { return max(3*c.latestRound(), maxRetryDelay) }

// pauseForRelease returns the pause after a try that has released its claim lock because the nodes
// were too slow. The nodes need time to process the release. Without the pause, the next claim
// would queue behind the release, and could time out there.
func (c *Claimer) pauseForRelease(t Tick) time.Duration {
	return max(min(c.slowestRound(), t.TimeLeft(c.Now())/8), minRetryDelay)
}
