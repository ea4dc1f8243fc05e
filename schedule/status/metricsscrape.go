package status

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/operator/inspect"
	"github.com/quorumlock/quorumlock/schedule/internal/series"
)

// This file says which jobs, nodes and elections have samples of a metric, and with which labels.

// scrape returns the metrics of a Scheduler or a Locker. It blocks like Cache.RefreshLocal.
//
// It omits jobs that this replica does not have: the nodes list a removed job for a week, and its
// last failure would keep an alert firing that long.
func (r *replica) scrape(ctx context.Context) []series.Family {
	v := r.localSnapshot(ctx)
	return slices.Concat(jobFamilies(v.measuredJobs(), v.now), nodeFamilies(v), replicaFamilies(v))
}

// scrape returns the metrics of an Elector. It blocks like Election.ForScrape.
func (c candidate) scrape(ctx context.Context) []series.Family {
	election := electionState{c, c.Election.ForScrape(ctx)}
	return slices.Concat(electionFamilies(election), nodeFamilies(c.replica.nodesSnapshot()))
}

// scrapeNodes returns only the metrics of the nodes. It blocks like Cache.RefreshLocal.
func (r *replica) scrapeNodes(ctx context.Context) []series.Family {
	r.Cache.RefreshLocal(ctx)
	return nodeFamilies(r.nodesSnapshot())
}

// allMetrics returns every metric that a scrape can have.
func allMetrics() (all []series.Metric) {
	for _, f := range slices.Concat(jobFamilies(nil, time.Time{}), nodeFamilies(&snapshot{}),
		replicaFamilies(&snapshot{}), electionFamilies()) {
		all = append(all, f.Metric)
	}
	return all
}

// jobFamilies returns the metrics of jobs. The text of an error is no label, because it may contain
// secrets, and each text would be a new series.
func jobFamilies(jobs []*job, now time.Time) []series.Family {
	name := label[*job]{"quorumlock_job_name", func(j *job) string { return j.Name }}
	cause := label[*job]{"error_type", func(j *job) string { return j.OwedCause }}
	once := slices.DeleteFunc(slices.Clone(jobs), func(j *job) bool { return !j.ExactlyOnce })
	return slices.Concat(
		measure(append(slices.Clip(jobGauges), limitGauge(now)), jobs, name),
		measure(owedGauges, once, name),
		measure(owedErrorGauges, once, cause, name))
}

// nodeFamilies returns the metrics of the nodes and their quorum. The gauges of a node's health
// omit a joining node, so that alert rules do not take it for a failure.
func nodeFamilies(v *snapshot) []series.Family {
	address := label[node]{"server_address", func(n node) string { return n.Name }}
	remedy := label[node]{"quorumlock_remedy",
		func(n node) string { return n.replicaStop().Remedy() }}
	client := label[string]{"quorumlock_client", func(name string) string { return name }}
	clients := clientsOf(v.unsafe)
	if len(clients) == 0 {
		clients = []string{""}
	}
	return slices.Concat(
		measure(nodeGauges, v.nodes.inUse(), address),
		measure(replicaStopGauges, v.nodes.missingReplicas(), address, remedy),
		measure(joiningGauges, v.nodes, address),
		measure(listGauges, clients, client),
		measure(quorumGauges, []*snapshot{v}))
}

func replicaFamilies(v *snapshot) []series.Family { return measure(replicaGauges, []*snapshot{v}) }

// An electionState is a candidate with what the nodes have said about its election.
type electionState struct {
	candidate
	state inspect.ElectionState
}

func electionFamilies(elections ...electionState) []series.Family {
	name := label[electionState]{"quorumlock_election_name",
		func(e electionState) string { return e.Name }}
	counters := measure(electionCounters, elections, name)
	for i := range counters {
		counters[i].Counter = true
	}
	return append(measure(electionGauges, elections, name), counters...)
}

// A label tells the samples of different Ts apart.
type label[T any] struct {
	name string
	text func(T) string
}

// measure returns a family for each gauge, with a sample for each item whose value is known.
func measure[T any](gauges []gauge[T], items []T, labels ...label[T]) (families []series.Family) {
	var names []string
	values := make([][]string, len(items))
	for _, l := range labels {
		names = append(names, l.name)
		for i, item := range items {
			values[i] = append(values[i], labelValue(l.text(item)))
		}
	}
	for _, g := range gauges {
		samples := make([]series.Sample, 0, len(items))
		for i, item := range items {
			if value, known := g.value(item); known {
				samples = append(samples, series.Sample{Labels: values[i], Value: value})
			}
		}
		metric := series.Metric{Name: g.name, Help: g.help, Labels: names, Merge: g.merge}
		families = append(families, series.Family{Metric: metric, Samples: samples})
	}
	return families
}
