package status

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/timeline"
)

// Metrics returns a handler that reports this replica's jobs and the nodes as Prometheus gauges,
// which their HELP lines explain. A job's values cover its ticks on all replicas, so aggregate
// replicas with max, not sum. A job name with invalid UTF-8, or with control or format characters
// such as U+202E, is quoted as in Go.
//
// If a source has more than 100 rows, at most 100 have gauges of their own: rows that fail, owe
// ticks, are paused, have different schedules, or have been running for ten minutes.
//
// A scrape waits at most five seconds for the nodes. While no majority answers, it succeeds within
// one second, and the job metrics keep their last values. Unknown values are omitted.
func Metrics(s *schedule.Scheduler) http.Handler { return newMetrics(replicaOf(s)) }

// newMetrics returns the handler for a replica, or one that responds with err.
func newMetrics(replica *replica, err error) http.Handler {
	if err != nil {
		return errorHandler("Metrics", err)
	}
	return metricsHandler(func(ctx context.Context) []byte {
		return exposition(replica.localSnapshot(ctx))
	})
}

// metricsHandler returns a handler that responds with the result of scrape.
func metricsHandler(scrape func(context.Context) []byte) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if allowMethods(w, r, http.MethodGet, http.MethodHead) {
			response{code: http.StatusOK, contentType: "text/plain; version=0.0.4; charset=utf-8",
				body: scrape(r.Context())}.send(w, r)
		}
	})
}

// A gauge is one metric. It has a sample for each T whose value is known.
type gauge[T any] struct {
	name, help string
	value      func(T) (value float64, known bool)
}

const withinHistory = " It counts only the ticks that the history still has."

var jobGauges = []gauge[*job]{
	{"quorumlock_job_failures",
		"Consecutive ticks that failed, were missed or lost, or were skipped because of a" +
			" manual run or a rerun. A success or Skip resets it." + withinHistory,
		func(j *job) (float64, bool) { return float64(len(j.Failures())), j.Read }},
	{"quorumlock_job_skipped",
		"Consecutive ticks skipped because a run was in progress." + withinHistory,
		func(j *job) (float64, bool) { return float64(j.skipped()), j.Read }},
	{"quorumlock_job_ticks_behind",
		"Ticks due since the oldest unfinished run, on any replica." + withinHistory,
		func(j *job) (float64, bool) {
			ticks, _ := j.Behind()
			return float64(ticks), j.Read
		}},
	{"quorumlock_job_last_success_time_seconds", "Unix time at which the last successful run ended.",
		func(j *job) (float64, bool) { return unix(j.Succeeded) }},
	{"quorumlock_job_last_failure_time_seconds",
		"Unix time at which the last attempt of the newest consecutive failure started, or at" +
			" which its tick was due if it never started.",
		func(j *job) (float64, bool) { return unix(j.lastFailure()) }},
	{"quorumlock_job_last_duration_seconds", "Duration of the last run that has ended.",
		func(j *job) (float64, bool) {
			t, ok := j.newest(timeline.HasEnded)
			return t.Took.Seconds(), ok
		}},
	{"quorumlock_job_next_time_seconds", "Unix time of the next tick.",
		func(j *job) (float64, bool) { return unix(j.Next) }},
	{"quorumlock_job_running", "1 while this replica runs the job, else 0.",
		func(j *job) (float64, bool) { return bit(j.Running), true }},
	{"quorumlock_job_run_start_time_seconds",
		"Unix time at which the oldest run in progress started, on any replica. Aggregate it" +
			" with min.",
		func(j *job) (float64, bool) { return unix(j.runStart()) }},
	{"quorumlock_job_queued_time_seconds",
		"Unix time of the queued tick, which waits for a slot or for the previous run.",
		func(j *job) (float64, bool) {
			t, _ := j.queued()
			return unix(t.At)
		}},
	{"quorumlock_job_paused", "1 while the job is paused, else 0.",
		func(j *job) (float64, bool) { return bit(j.IsPaused()), j.Read }},
	{"quorumlock_job_schedule_conflict", "1 while replicas have different schedules, else 0.",
		func(j *job) (float64, bool) { return bit(j.Conflict.InForce()), j.Read }},
}

// limitGauge returns the gauge that depends on the time of the scrape.
func limitGauge(now time.Time) gauge[*job] {
	return gauge[*job]{"quorumlock_job_run_limit_seconds",
		"How long a run may take: until the timeout of its current call, or else twice the" +
			" duration of successful runs.",
		func(j *job) (float64, bool) {
			limit, known := j.runLimit(now)
			return limit.Seconds(), known
		}}
}

var nodeGauges = []gauge[node]{
	{"quorumlock_node_votes",
		"1 if the node votes, else 0. A node that refuses writes does not vote.",
		func(n node) (float64, bool) { return bit(n.Err == nil), true }},
	{"quorumlock_node_up", "1 if the node answers, else 0.",
		func(n node) (float64, bool) { return bit(n.Reachable), true }},
	{"quorumlock_node_latency_seconds", "Round-trip time of one request to the node.",
		func(n node) (float64, bool) { return n.Latency.Seconds(), n.Reachable }},
	{"quorumlock_node_clock_offset_seconds", "The node's clock minus this machine's clock.",
		func(n node) (float64, bool) { return n.Offset.Seconds(), n.Err == nil || n.Offset != 0 }},
}

var replicaStopGauges = []gauge[node]{
	{"quorumlock_node_replica_wait_seconds",
		"Time until a node that is missing Redis replicas votes without them, or 0 if that" +
			" needs an operator. Other nodes have no sample.",
		func(n node) (float64, bool) {
			return math.Ceil(n.replicaStop().ReplicaWait().Seconds()), true
		}},
}

// replicaStopLabels names a node that is missing Redis replicas, and the remedy for the alert.
func replicaStopLabels(n node) string {
	address := label("server_address", n.Name)
	remedy := label("quorumlock_remedy", n.replicaStop().Remedy())
	return strings.TrimSuffix(address, "}") + "," + strings.TrimPrefix(remedy, "{")
}

var joiningGauges = []gauge[node]{
	{"quorumlock_node_joining",
		"1 if the node is in Config.Joining, else 0. A joining node has no other metric, so" +
			" it raises no alert.",
		func(n node) (float64, bool) { return bit(n.Joining), true }},
}

// listGauges have a sample for each client that has an unsafe list, or one for "" if there is none.
var listGauges = []gauge[string]{
	{"quorumlock_unsafe_node_list", "1 if the named client has an unsafe list of nodes, else 0.",
		func(client string) (float64, bool) { return bit(client != ""), true }},
}

var quorumGauges = []gauge[*snapshot]{
	{"quorumlock_quorum_size", "Votes that a lock or a tick needs.",
		func(v *snapshot) (float64, bool) { return float64(v.nodes.Quorum()), true }},
}

var replicaGauges = []gauge[*snapshot]{
	{"quorumlock_history_read_time_seconds",
		"Unix time at which the job histories were last read from Redis." +
			" During an outage, the job metrics keep their values from that time.",
		func(v *snapshot) (float64, bool) { return unix(v.readAt) }},
	{"quorumlock_source_up", "1 if this replica can read its source of jobs, else 0.",
		func(v *snapshot) (float64, bool) {
			return bit(!v.sourceFails()), v.rows.Enabled && !v.isLoading()
		}},
	{"quorumlock_source_load_time_seconds", "Unix time of the last successful load of all rows.",
		func(v *snapshot) (float64, bool) { return unix(v.rows.LoadedAt) }},
	{"quorumlock_source_rows", "Rows of the source, including invalid ones.",
		func(v *snapshot) (float64, bool) { return float64(v.rows.Rows), !v.rows.LoadedAt.IsZero() }},
	{"quorumlock_source_invalid_rows", "Rows of the source that do not run because they are invalid.",
		func(v *snapshot) (float64, bool) {
			return float64(v.rows.InvalidCount), !v.rows.LoadedAt.IsZero()
		}},
	{"quorumlock_source_contradicted_rows",
		"Rows that the source returns when asked for all rows, but omits or changes when" +
			" asked by name.",
		func(v *snapshot) (float64, bool) {
			return float64(v.rows.Contradicted), !v.rows.LoadedAt.IsZero()
		}},
	{"quorumlock_source_vanished_rows",
		"Rows that are gone since one load lacked over half of the unfinished rows: at least" +
			" 10, or 3 if none was left. It is reset after a day.",
		func(v *snapshot) (float64, bool) {
			return float64(v.rows.Vanished), !v.rows.LoadedAt.IsZero()
		}},
	{"quorumlock_source_future_rows",
		"Rows whose Since is over five minutes in the future.",
		func(v *snapshot) (float64, bool) {
			return float64(len(v.rows.FutureSince)), !v.rows.LoadedAt.IsZero()
		}},
	{"quorumlock_source_failing_rows",
		"Unpaused rows whose last tick did not succeed.",
		func(v *snapshot) (float64, bool) {
			return float64(v.failingRows()), !v.rows.LoadedAt.IsZero() && !v.readAt.IsZero()
		}},
	{"quorumlock_slots_limit",
		"How many runs WithConcurrency allows at once on this replica.",
		func(v *snapshot) (float64, bool) { return float64(v.slots.Limit), v.slots.Limit > 0 }},
	{"quorumlock_slots_in_use", "Slots in use on this replica.",
		func(v *snapshot) (float64, bool) { return float64(v.slots.InUse), true }},
	{"quorumlock_slots_queued_ticks",
		"Ticks that wait for a slot on this replica. Replicas queue the same ticks, so" +
			" aggregate it with max.",
		func(v *snapshot) (float64, bool) { return float64(v.slots.Waiting), true }},
	{"quorumlock_slots_wait_seconds", "How long the oldest queued tick has waited for a slot.",
		func(v *snapshot) (float64, bool) { return v.slots.Longest.Seconds(), true }},
}

// exposition renders all metrics. It omits jobs that this replica does not have: the nodes list a
// removed job for a week, and its last failure would keep an alert firing that long.
func exposition(v *snapshot) []byte {
	var b bytes.Buffer
	const typicalJobSize = 640 // bytes
	jobs := v.measuredJobs()
	b.Grow(len(jobs) * typicalJobSize)
	writeGauges(&b, append(slices.Clip(jobGauges), limitGauge(v.now)), jobs,
		func(j *job) string { return label("quorumlock_job_name", j.Name) })
	writeOwedGauges(&b, jobs)
	writeNodeGauges(&b, v)
	writeGauges(&b, replicaGauges, []*snapshot{v}, noLabel)
	return b.Bytes()
}

// writeNodeGauges writes the metrics of the nodes and their quorum. The gauges of a node's health
// omit a joining node, so that alert rules do not take it for a failure.
func writeNodeGauges(b *bytes.Buffer, v *snapshot) {
	address := func(n node) string { return label("server_address", n.Name) }
	writeGauges(b, nodeGauges, v.nodes.inUse(), address)
	writeGauges(b, replicaStopGauges, v.nodes.missingReplicas(), replicaStopLabels)
	writeGauges(b, joiningGauges, v.nodes, address)
	clients := clientsOf(v.unsafe)
	if len(clients) == 0 {
		clients = []string{""}
	}
	writeGauges(b, listGauges, clients,
		func(client string) string { return label("quorumlock_client", client) })
	writeGauges(b, quorumGauges, []*snapshot{v}, noLabel)
}

func noLabel(*snapshot) string { return "" }

func writeHeader(b *bytes.Buffer, name, kind, help string) {
	fmt.Fprintf(b, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
}

func writeGauges[T any](b *bytes.Buffer, gauges []gauge[T], all []T, labelOf func(T) string) {
	labels := make([]string, len(all))
	for i, item := range all {
		labels[i] = labelOf(item)
	}
	for _, g := range gauges {
		writeHeader(b, g.name, "gauge", g.help)
		for i, item := range all {
			if value, known := g.value(item); known {
				line := append(append(b.AvailableBuffer(), g.name...), labels[i]...)
				b.Write(append(strconv.AppendFloat(append(line, ' '), value, 'f', -1, 64), '\n'))
			}
		}
	}
}

func unix(t time.Time) (seconds float64, known bool) {
	return float64(t.UnixMilli()) / 1000, !t.IsZero()
}

func bit(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
