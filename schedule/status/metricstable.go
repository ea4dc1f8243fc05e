package status

import (
	"math"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/operator/timeline"
)

// This file is the table of metrics, for the handlers and for the module promquorumlock.

// A gauge is one metric. It has a sample for each T whose value is known.
type gauge[T any] struct {
	name  string
	merge func(a, b float64) float64 // see series.Metric
	help  string
	value func(T) (value float64, known bool)
}

const withinHistory = " It counts only the ticks that the history still has."

var jobGauges = []gauge[*job]{
	{"quorumlock_job_failures", math.Max,
		"Consecutive ticks that failed, were interrupted, missed or lost, or were skipped because" +
			" of a manual run or a rerun. A success or Skip resets it." + withinHistory,
		func(j *job) (float64, bool) { return float64(len(j.Failures())), j.Read }},
	{"quorumlock_job_skipped", math.Max,
		"Consecutive ticks skipped because a run was in progress." + withinHistory,
		func(j *job) (float64, bool) { return float64(j.skipped()), j.Read }},
	{"quorumlock_job_ticks_behind", math.Max,
		"Ticks due since the oldest unfinished run, on any replica." + withinHistory,
		func(j *job) (float64, bool) {
			ticks, _ := j.Behind()
			return float64(ticks), j.Read
		}},
	{"quorumlock_job_last_success_time_seconds", math.Max,
		"Unix time at which the last successful run ended. A tick that has succeeded twice counts with" +
			" its scheduled time.",
		func(j *job) (float64, bool) { return unix(j.Succeeded) }},
	{"quorumlock_job_last_failure_time_seconds", math.Max,
		"Unix time at which the last attempt of the newest consecutive failure started, or at" +
			" which its tick was due if it never started.",
		func(j *job) (float64, bool) { return unix(j.lastFailure()) }},
	{"quorumlock_job_last_duration_seconds", math.Max, "Duration of the last run that has ended.",
		func(j *job) (float64, bool) {
			t, ok := j.newest(timeline.HasEnded)
			return t.Took.Seconds(), ok
		}},
	{"quorumlock_job_next_time_seconds", math.Min, "Unix time of the next tick.",
		func(j *job) (float64, bool) { return unix(j.Next) }},
	{"quorumlock_job_running", math.Max, "1 while this replica runs the job, else 0.",
		func(j *job) (float64, bool) { return bit(j.Running), true }},
	{"quorumlock_job_run_start_time_seconds", math.Min,
		"Unix time at which the oldest run in progress started, on any replica. Aggregate it" +
			" with min.",
		func(j *job) (float64, bool) { return unix(j.runStart()) }},
	{"quorumlock_job_queued_time_seconds", math.Min,
		"Unix time of the queued tick, which waits for a slot or for the previous run.",
		func(j *job) (float64, bool) {
			t, _ := j.queued()
			return unix(t.At)
		}},
	{"quorumlock_job_paused", math.Max, "1 while the job is paused, else 0.",
		func(j *job) (float64, bool) { return bit(j.IsPaused()), j.Read }},
	{"quorumlock_job_schedule_conflict", math.Max,
		"1 while replicas have different schedules, else 0.",
		func(j *job) (float64, bool) { return bit(j.Conflict.InForce()), j.Read }},
}

// limitGauge returns the gauge that depends on the time of the scrape.
func limitGauge(now time.Time) gauge[*job] {
	return gauge[*job]{"quorumlock_job_run_limit_seconds", math.Max,
		"How long a run may take: until the timeout of its current call, or else twice the" +
			" duration of successful runs.",
		func(j *job) (float64, bool) {
			limit, known := j.runLimit(now)
			return limit.Seconds(), known
		}}
}

var owedGauges = []gauge[*job]{
	{"quorumlock_job_owed_ticks", math.Min,
		"Due ticks of WithExactlyOnce that have not committed, counted up to 1000.",
		func(j *job) (float64, bool) { // a 0 ends the alert JobOwesTicks for all replicas
			return float64(j.OwedTicks) * bit(j.owes()), j.owes() || !j.owedUnknown
		}},
	{"quorumlock_job_owed_time_seconds", math.Max,
		"Unix time at which the oldest owed tick became due.",
		func(j *job) (float64, bool) {
			since, _ := unix(j.OwedSince)
			return since, j.owes()
		}},
}

var owedErrorGauges = []gauge[*job]{
	{"quorumlock_job_owed_error", math.Max,
		"1 if the oldest owed tick had an error. error_type is run, database, source or" +
			" nodes. The status page has the text.",
		func(j *job) (float64, bool) { return 1, j.owes() && j.OwedCause != "" }},
}

var nodeGauges = []gauge[node]{
	{"quorumlock_node_votes", math.Min,
		"1 if the node votes, else 0. A node that refuses writes does not vote.",
		func(n node) (float64, bool) { return bit(n.Err == nil), true }},
	{"quorumlock_node_up", math.Min, "1 if the node answers, else 0.",
		func(n node) (float64, bool) { return bit(n.Reachable), true }},
	{"quorumlock_node_latency_seconds", math.Max, "Round-trip time of one request to the node.",
		func(n node) (float64, bool) { return n.Latency.Seconds(), n.Reachable }},
	{"quorumlock_node_clock_offset_seconds", math.Max,
		"The node's clock minus this machine's clock.",
		func(n node) (float64, bool) { return n.Offset.Seconds(), n.Err == nil || n.Offset != 0 }},
	// A replica that is starting or cut off has no sample, because it cannot count the servers.
	{"quorumlock_node_stops_after_failover", math.Max,
		"1 if the node would stop voting after a failover for lack of Redis replicas," +
			" else 0. A node that does not vote has no sample.",
		func(n node) (float64, bool) { return bit(n.StopsAfterFailover), n.Err == nil }},
}

var replicaStopGauges = []gauge[node]{
	{"quorumlock_node_replica_wait_seconds", math.Max,
		"Time until a node that is missing Redis replicas votes without them, or 0 if that" +
			" needs an operator. Other nodes have no sample.",
		func(n node) (float64, bool) {
			return math.Ceil(n.replicaStop().ReplicaWait().Seconds()), true
		}},
}

var joiningGauges = []gauge[node]{
	{"quorumlock_node_joining", math.Max,
		"1 if the node is in Config.Joining, else 0. A joining node has no other metric, so" +
			" it raises no alert.",
		func(n node) (float64, bool) { return bit(n.Joining), true }},
}

// listGauges have a sample for each client that has an unsafe list, or one for "" if there is none.
var listGauges = []gauge[string]{
	{"quorumlock_unsafe_node_list", math.Max,
		"1 if the named client has an unsafe list of nodes, else 0.",
		func(client string) (float64, bool) { return bit(client != ""), true }},
}

var quorumGauges = []gauge[*snapshot]{
	{"quorumlock_quorum_size", math.Max, "Votes that a lock or a tick needs.",
		func(v *snapshot) (float64, bool) { return float64(v.nodes.Quorum()), true }},
}

var replicaGauges = []gauge[*snapshot]{
	{"quorumlock_history_read_time_seconds", math.Min,
		"Unix time at which the job histories were last read from Redis." +
			" During an outage, the job metrics keep their values from that time.",
		func(v *snapshot) (float64, bool) { return unix(v.readAt) }},
	{"quorumlock_source_up", math.Min, "1 if this replica can read its source of jobs, else 0.",
		func(v *snapshot) (float64, bool) {
			return bit(!v.sourceFails()), v.rows.Enabled && !v.isLoading()
		}},
	{"quorumlock_source_load_time_seconds", math.Min,
		"Unix time of the last successful load of all rows.",
		func(v *snapshot) (float64, bool) { return unix(v.rows.LoadedAt) }},
	{"quorumlock_source_rows", sum, "Rows of the source, including invalid ones.",
		func(v *snapshot) (float64, bool) { return float64(v.rows.Rows), !v.rows.LoadedAt.IsZero() }},
	{"quorumlock_source_invalid_rows", sum,
		"Rows of the source that do not run because they are invalid.",
		func(v *snapshot) (float64, bool) {
			return float64(v.rows.InvalidCount), !v.rows.LoadedAt.IsZero()
		}},
	{"quorumlock_source_contradicted_rows", sum,
		"Rows that the source returns when asked for all rows, but omits or changes when" +
			" asked by name.",
		func(v *snapshot) (float64, bool) {
			return float64(v.rows.Contradicted), !v.rows.LoadedAt.IsZero()
		}},
	{"quorumlock_source_vanished_rows", sum,
		"Rows that are gone since one load lacked over half of the unfinished rows: at least" +
			" 10, or 3 if none was left. It is reset after a day.",
		func(v *snapshot) (float64, bool) {
			return float64(v.rows.Vanished), !v.rows.LoadedAt.IsZero()
		}},
	{"quorumlock_source_future_rows", sum,
		"Rows whose Since is over five minutes in the future.",
		func(v *snapshot) (float64, bool) {
			return float64(len(v.rows.FutureSince)), !v.rows.LoadedAt.IsZero()
		}},
	{"quorumlock_source_failing_rows", sum,
		"Unpaused rows whose last tick did not succeed.",
		func(v *snapshot) (float64, bool) {
			return float64(v.failingRows()), !v.rows.LoadedAt.IsZero() && !v.readAt.IsZero()
		}},
	{"quorumlock_slots_limit", sum,
		"How many runs WithConcurrency allows at once on this replica.",
		func(v *snapshot) (float64, bool) { return float64(v.slots.Limit), v.slots.Limit > 0 }},
	{"quorumlock_slots_in_use", sum, "Slots in use on this replica.",
		func(v *snapshot) (float64, bool) { return float64(v.slots.InUse), true }},
	{"quorumlock_slots_queued_ticks", sum,
		"Ticks that wait for a slot on this replica. Replicas queue the same ticks, so" +
			" aggregate it with max.",
		func(v *snapshot) (float64, bool) { return float64(v.slots.Waiting), true }},
	{"quorumlock_slots_wait_seconds", math.Max,
		"How long the oldest queued tick has waited for a slot.",
		func(v *snapshot) (float64, bool) { return v.slots.Longest.Seconds(), true }},
}

var electionGauges = []gauge[electionState]{
	{"quorumlock_election_leading", math.Max, "1 while this replica has a valid lease, else 0.",
		func(e electionState) (float64, bool) { return bit(e.Leading()), true }},
	{"quorumlock_election_last_start_time_seconds", math.Max,
		"Unix time at which any leader last asked to start a job, unless most nodes show that" +
			" it could not. If Redis failed just then, the job may not have started.",
		func(e electionState) (float64, bool) { return unix(e.state.LastStart()) }},
	{"quorumlock_election_leader_idle", math.Max,
		"1 on a standby if the leader has started no job at two or three ticks of a job there." +
			" It is 0 after any start until that recurs, and if the leader is new or unknown.",
		func(e electionState) (float64, bool) { return bit(!e.IdleSince(e.state).IsZero()), true }},
}

var electionCounters = []gauge[electionState]{
	{"quorumlock_election_terms_total", sum, "How often this replica has become the leader.",
		func(e electionState) (float64, bool) { return float64(e.Terms()), true }},
	{"quorumlock_election_possible_losses_total", sum,
		"How often this replica has logged that a tick, or the ticks of a period, may not have run.",
		func(e electionState) (float64, bool) { return float64(e.Doubts()), true }},
}

func sum(a, b float64) float64 { return a + b }

func unix(t time.Time) (seconds float64, known bool) {
	return float64(t.UnixMilli()) / 1000, !t.IsZero()
}

func bit(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
