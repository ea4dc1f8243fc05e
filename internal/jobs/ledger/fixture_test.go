package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Most tests are about the tick of 08:00 UTC, and read the nodes at 09:00. The times are in ms.
const (
	tickAt  = int64(1_764_403_200_000)
	askedAt = tickAt + 3_600_000
)

// A node is what one node shows of the job and of the tick at tickAt.
type node struct {
	stored jobscript.Job
	tick   jobscript.Tick
	down   bool
}

// Nodes that show no record of the tick.
var (
	silent = node{down: true}
	intact = withDataSince(tickAt - 24*3_600_000)
	wiped  = withDataSince(tickAt + 6*3_600_000)
)

// withDataSince returns a node that has known the job since a time, in ms.
func withDataSince(ms int64) node {
	return node{tick: jobscript.Tick{At: tickAt}, stored: jobscript.Job{
		Time:          time.Duration(askedAt) * time.Millisecond,
		Since:         time.Duration(ms) * time.Millisecond,
		ScheduleSince: ms,
		Schedule: jobscript.StoredSchedule{
			Keep: 20, Grace: 30 * time.Second, Description: "every day"},
	}}
}

// record adds a tick record that promises a run result.
func (n node) record(owner string) node {
	n.tick.Record = jobscript.TickRecord{
		Fencing: tokenOf(owner), State: jobscript.StateOnce, Owner: owner}
	return n
}

// inState changes the state of the tick record.
func (n node) inState(state string) node {
	n.tick.Record.State = state
	return n
}

// result adds the result of a first attempt.
func (n node) result(owner, outcome string) node {
	n.tick.Result = jobscript.RunResult{
		Fencing: tokenOf(owner), Attempt: 1, Outcome: outcome, Owner: owner}
	return n
}

// timedResult adds the result of a first attempt that began on time and took a second.
func (n node) timedResult(owner, outcome string) node {
	n = n.result(owner, outcome)
	n.tick.Result.Began = time.UnixMilli(tickAt + 5).UTC()
	n.tick.Result.Took = time.Second
	return n
}

// job returns the node's reply, which the caller may change. It is nil for a silent node.
func (n node) job() *jobscript.Job {
	if n.down {
		return nil
	}
	if n.tick.Record.Owner != "" || n.tick.Result.Owner != "" {
		n = n.with(storedTick(n.tick))
	}
	return &n.stored
}

func jobsOf(nodes ...node) (jobs []*jobscript.Job) {
	for _, n := range nodes {
		jobs = append(jobs, n.job())
	}
	return jobs
}

// tokenOf returns the fencing token of an owner's claim. Replicas are named by letters, and later
// letters have larger tokens.
func tokenOf(owner string) uint64 {
	replica := vote.Identity(owner)
	return uint64(tickAt)*1000 + uint64(replica[len(replica)-1])
}

// Owner tokens of replica A, unless the name says otherwise.
const (
	byA            = "ql1:A/x.s0.c"
	byB            = "ql1:B/x.s0.c"
	withoutSuffix  = "ql1:A/x"
	withCheckpoint = "ql1:A/x.k.c"
)

// msAt returns a time of the day of tickAt, such as "08:00" or "08:00:05", in ms.
func msAt(clock string) int64 { return timeAt(clock).UnixMilli() }

// timeAt is like msAt, but returns a time.
func timeAt(clock string) time.Time {
	if len(clock) == len("08:00") {
		clock += ":00"
	}
	at, err := time.Parse(time.DateTime, "2025-11-29 "+clock)
	if err != nil {
		panic(err)
	}
	return at
}

// tokenAt returns the fencing token of a claim at a time of the day.
func tokenAt(clock string) uint64 { return uint64(timeAt(clock).UnixMicro()) }

// A storedTick is what a node stores about any tick of the job.
type storedTick jobscript.Tick

// committed returns a tick that was claimed on time, with the promise of a run result.
func committed(due, owner string) storedTick {
	return storedTick{At: msAt(due),
		Record: jobscript.TickRecord{Fencing: tokenAt(due), State: jobscript.StateOnce, Owner: owner}}
}

// rerunAt returns the record with which a replica reruns the tick.
func (t storedTick) rerunAt(clock, owner string) storedTick {
	req := jobscript.Control{Kind: jobscript.ControlRerun, At: t.At, Replaces: t.Record.Fencing,
		Attempt: 2}
	return storedTick{At: t.At, Record: jobscript.TickRecord{Fencing: tokenAt(clock),
		State: jobscript.StateOnce, Owner: RequestOwner(owner, req)}}
}

// inState changes the state of the tick record.
func (t storedTick) inState(state string) storedTick {
	t.Record.State = state
	return t
}

// ended adds the result of a run that began with its claim, and took a second.
func (t storedTick) ended(outcome string) storedTick {
	attempt, _ := parseRerun(t.Record.Owner)
	t.Result = jobscript.RunResult{Fencing: t.Record.Fencing, Attempt: attempt, Outcome: outcome,
		Began: time.UnixMicro(int64(t.Record.Fencing)).UTC(), Took: time.Second, Owner: t.Record.Owner}
	return t
}

// failedWith adds the result of a run that has failed.
func (t storedTick) failedWith(err string) storedTick {
	t = t.ended(jobscript.OutcomeFail)
	t.Result.Err = err
	return t
}

// retriedAt adds the commit of a second attempt.
func (t storedTick) retriedAt(clock, owner string) storedTick {
	t.Result = jobscript.RunResult{Fencing: tokenAt(clock), Attempt: 2, Outcome: jobscript.OutcomeTry,
		Began: time.UnixMilli(0).UTC(), Owner: owner}
	return t
}

// reportedLostAt adds the result with which replica B has closed the tick as lost.
func (t storedTick) reportedLostAt(clock string) storedTick {
	t.Result = jobscript.RunResult{Fencing: tokenAt(clock), Attempt: 1,
		Outcome: jobscript.OutcomeLost, Began: time.UnixMilli(0).UTC(), Owner: byB}
	return t
}

// withoutRecord returns the tick on a node that has missed the commit, or has lost it.
func (t storedTick) withoutRecord() storedTick {
	t.Record = jobscript.TickRecord{}
	return t
}

// with adds ticks to the node.
func (n node) with(ticks ...storedTick) node {
	n.stored.Ticks = slices.Clone(n.stored.Ticks)
	for _, t := range ticks {
		n.stored.Ticks = append(n.stored.Ticks, jobscript.Tick(t))
	}
	slices.SortFunc(n.stored.Ticks, func(a, b jobscript.Tick) int { return cmp.Compare(b.At, a.At) })
	return n
}

// lockedAt adds the run lock, which a replica has taken at a time of the day.
func (n node) lockedAt(clock, owner string) node {
	n.stored.Holder = owner
	n.stored.LockToken = tokenAt(clock)
	return n
}

// waiting adds that the tick of 08:00 waits for its catch-up run.
func (n node) waiting() node {
	n.stored.Waiting = []int64{tickAt}
	return n
}

// queued adds that the tick of 08:00 waits for the previous run.
func (n node) queued() node {
	n.stored.WaitingForRun = []int64{tickAt}
	return n
}

// emptiedAt returns a node that restarted without its data, and has not heard of the job since.
func emptiedAt(clock string) node {
	return node{stored: jobscript.Job{Time: intact.stored.Time}}.restartedAt(msAt(clock))
}

// unadmitted has restarted without its data, and no client has recorded when.
var unadmitted = node{stored: jobscript.Job{Time: intact.stored.Time}}

// thrice returns three nodes that agree.
func thrice(n node) []node { return []node{n, n, n} }

// historyOf reads the newest ticks from the nodes, and also those at the given times.
func historyOf(nodes []node, requested ...int64) JobHistory {
	return MergeJob(jobsOf(nodes...), MaxTicks, requested...)
}
