package ledger

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A Reading is what each node has on record of a job and its newest ticks, for a replica that wants to
// know whether all of them are closed.
type Reading struct {
	// TrustRestored makes Tick believe the data that a restarted node has loaded: the node counts as
	// remembering all ticks since it has known the job.
	TrustRestored bool

	nodes []*script.Job // nil: it did not answer
	ticks []map[int64]script.Tick
}

// MaxTicks is the maximum number of recent ticks that one read returns. Ticks requested by their
// scheduled time do not count towards it.
const MaxTicks = 100

// NewReading indexes each node's record of a job. A nil entry is a node that did not answer.
func NewReading(jobs []*script.Job) Reading {
	r := Reading{nodes: jobs, ticks: make([]map[int64]script.Tick, len(jobs))}
	for i, j := range jobs {
		r.ticks[i] = make(map[int64]script.Tick)
		for _, t := range ticksOf(j) {
			r.ticks[i][t.At] = t
		}
	}
	return r
}

func ticksOf(j *script.Job) []script.Tick {
	if j == nil {
		return nil
	}
	return j.Ticks
}

// Answered reports whether a majority of the nodes has answered.
func (r Reading) Answered() bool {
	return r.majority(func(*script.Job) int64 { return 0 }) != math.MaxInt64
}

// Since returns up to when a majority of the nodes has dropped old ticks, or would not list them.
func (r Reading) Since() time.Time { return instant(r.majority(dropped)) }

// dropped is the last instant, in ms, of which a node that has nothing on record proves nothing.
func dropped(j *script.Job) int64 {
	if len(j.Ticks) < MaxTicks {
		return j.Low
	}
	return max(j.Low, j.Ticks[MaxTicks-1].At-1)
}

// majority returns the least number that is not exceeded on a majority of the nodes; MaxInt64: none.
func (r Reading) majority(of func(*script.Job) int64) int64 {
	all := make([]int64, len(r.nodes))
	for i, j := range r.nodes {
		all[i] = math.MaxInt64
		if j != nil {
			all[i] = of(j)
		}
	}
	slices.Sort(all)
	return all[vote.Majority(len(all))-1]
}

func instant(ms int64) time.Time {
	if ms == math.MaxInt64 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// Tick returns what the nodes know of the tick at an instant, in ms. Those in granted have granted a
// claim of the job that is still valid.
func (r Reading) Tick(at int64, granted vote.Set) []LateRead {
	reads := make([]LateRead, len(r.nodes))
	for i, j := range r.nodes {
		if j == nil {
			continue
		}
		t, since := r.ticks[i][at], j.Since.Milliseconds()
		if r.TrustRestored && outlived(j) { // the plan is in the same hash as the marks
			since = j.Planned
		}
		kept := dropped(j) < at || t.IsOpen()
		reads[i] = LateRead{Forgot: since >= at && kept, Read: vote.Read{Answered: true, Granted: granted.Has(i),
			Knows: since < at && kept, Owner: t.Mark.Owner, State: t.Mark.State}}
		switch t.Course.Outcome {
		case "":
		case script.OutcomeTry:
			reads[i].Attempt, reads[i].Again = t.Course.Attempt, t.Course.Owner
		case script.OutcomeLost:
			reads[i].Lost = t.Course.Owner
		default:
			reads[i].Ended = true
		}
	}
	return reads
}

// Unended returns the ticks up to a moment whose runs have no end on a majority of the nodes, the oldest
// first. Nodes keep these when they drop others of that age.
func (r Reading) Unended(until time.Time) (all []time.Time) {
	nodes := make(map[int64]int)
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			if t.At > until.UnixMilli() || !t.IsOpen() {
				continue
			}
			if nodes[t.At]++; nodes[t.At] == vote.Majority(len(r.nodes)) {
				all = append(all, instant(t.At))
			}
		}
	}
	slices.SortFunc(all, time.Time.Compare)
	return all
}

// Runner returns who may have the run lock of the job: an Identity, or "" if that is not known. A node
// whose memory is younger than a lock can be may have had its key.
func (r Reading) Runner(maxTTL time.Duration) (replica string, busy bool) {
	holders, unread := make(map[string]int), 0
	for _, j := range r.nodes {
		switch {
		case j == nil, j.Holder == "" && j.Since > 0 && j.Time-j.Since < maxTTL:
			unread++
		case j.Holder != "":
			holders[j.Holder]++
		}
	}
	if unread >= vote.Majority(len(r.nodes)) {
		return "", true
	}
	for holder, n := range holders {
		if n+unread >= vote.Majority(len(r.nodes)) {
			if busy { // of two, and only one has it
				return "", true
			}
			replica, busy = vote.Identity(holder), true
		}
	}
	return replica, busy
}

// HasMark reports whether a node has a mark or a later attempt of a replica for
// the tick at an instant, in ms.
func (r Reading) HasMark(at int64, replica string) bool {
	return slices.ContainsFunc(r.ticks, func(ticks map[int64]script.Tick) bool {
		owner := cmp.Or(ticks[at].LastAttempt().Owner, ticks[at].Mark.Owner)
		return owner != "" && vote.Identity(owner) == replica
	})
}

// HasRunAfter reports whether another tick was claimed after the last attempt of the one at an instant,
// in ms, and has run to its end. Then that attempt no longer has the run lock, even if its replica has.
func (r Reading) HasRunAfter(at int64) bool { return len(r.runsAfter(at)) > 0 }

// runsAfter returns the runs that HasRunAfter looks for, each as often as nodes have it.
func (r Reading) runsAfter(at int64) (runs []script.Course) {
	var attempt uint64
	for _, ticks := range r.ticks {
		attempt = max(attempt, ticks[at].Mark.Fencing, ticks[at].LastAttempt().Fencing)
	}
	attempt = cmp.Or(attempt, uint64(at)*1000) // a token is made from the time of its claim, in us
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			fate, known := outcomes[t.Course.Outcome]
			if known && fate != FateSkipped && t.Course.Fencing > attempt && !r.mayOverlap(t.At) {
				runs = append(runs, t.Course)
			}
		}
	}
	return runs
}

// mayOverlap reports whether the tick at a time, in ms, may have run without the run lock, as under
// OverlapAllow. Its run then says nothing about earlier runs.
func (r Reading) mayOverlap(at int64) bool {
	return slices.ContainsFunc(r.ticks, func(ticks map[int64]script.Tick) bool {
		return ticks[at].Mark.State == script.StateRun
	})
}

// NewestFailed reports whether the newest tick on any node has failed, or was missed or lost.
func (r Reading) NewestFailed() bool {
	return slices.ContainsFunc(r.nodes, func(j *script.Job) bool {
		ticks := ticksOf(j)
		return len(ticks) > 0 && (ticks[0].Mark.State == script.StateMiss ||
			ticks[0].Course.Outcome == script.OutcomeFail || ticks[0].Course.Outcome == script.OutcomeLost)
	})
}

// HasYounger reports whether a replica with this job has started after a time, in ms. It may have
// stopped since. A start in the future does not count: it comes from a wrong clock.
func (r Reading) HasYounger(started int64) bool {
	return slices.ContainsFunc(r.nodes, func(j *script.Job) bool {
		return j != nil && j.Started > started && j.Started <= j.Time.Milliseconds()
	})
}

// RunsLater reports whether a replica has begun a tick after an instant, in ms, that has no end yet.
func (r Reading) RunsLater(at int64, replica string) bool {
	return slices.ContainsFunc(r.nodes, func(j *script.Job) bool {
		return slices.ContainsFunc(ticksOf(j), func(t script.Tick) bool {
			return t.At > at && t.IsOpen() && vote.Identity(t.Mark.Owner) == replica
		})
	})
}
