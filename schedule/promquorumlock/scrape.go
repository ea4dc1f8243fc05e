package promquorumlock

import (
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumlock/quorumlock/schedule/internal/series"
)

// A scrape merges the samples of all watches, because a registry refuses a series that repeats.
type scrape map[familyKey]*mergedFamily

type familyKey struct {
	name   string
	quorum string // the value of quorumLabel; empty if the samples do not have that label
}

// A mergedFamily has one sample for each series of a metric.
type mergedFamily struct {
	series.Metric
	samples map[string]series.Sample // by the values of their labels
}

func (s scrape) add(quorum string, family series.Family) {
	key := familyKey{family.Name, quorum}
	if s[key] == nil {
		s[key] = &mergedFamily{family.Metric, make(map[string]series.Sample, len(family.Samples))}
	}
	for _, sample := range family.Samples {
		s[key].add(sample)
	}
}

func (f *mergedFamily) add(sample series.Sample) {
	key := joinLabels(sample)
	if earlier, ok := f.samples[key]; ok {
		sample.Value = f.Merge(earlier.Value, sample.Value)
	}
	f.samples[key] = sample
}

// joinLabels joins the values of a sample's labels with a byte that valid UTF-8 never has.
func joinLabels(sample series.Sample) string { return strings.Join(sample.Labels, "\xff") }

// send sends all samples. The probe must have been sent before.
func (s scrape) send(metrics chan<- prometheus.Metric, probe *labelProbe) {
	for key, family := range s {
		if key.quorum == "" {
			family.send(metrics)
		} else {
			family.sendWithQuorum(metrics, key.quorum, probe)
		}
	}
}

func (f *mergedFamily) send(metrics chan<- prometheus.Metric) {
	desc := describe(f.Metric)
	for _, sample := range f.samples {
		metrics <- f.newMetric(desc, sample)
	}
}

func (f *mergedFamily) sendWithQuorum(
	metrics chan<- prometheus.Metric, quorum string, probe *labelProbe,
) {
	desc := sync.OnceValue(func() *prometheus.Desc { return describe(f.Metric, probe.freeLabel()) })
	for _, sample := range f.samples {
		metrics <- lazyMetric(func() prometheus.Metric { return f.newMetric(desc(), sample, quorum) })
	}
}

func (f *mergedFamily) newMetric(
	desc *prometheus.Desc, sample series.Sample, moreLabels ...string,
) prometheus.Metric {
	metric, err := prometheus.NewConstMetric(desc, valueType(f.Metric), sample.Value,
		slices.Concat(sample.Labels, moreLabels)...)
	if err != nil {
		return prometheus.NewInvalidMetric(desc, err)
	}
	return metric
}

// describe returns the descriptor of a metric. A registry identifies a descriptor by its name and
// its constant labels, so one with more variable labels counts as the registered one.
func describe(metric series.Metric, moreLabels ...string) *prometheus.Desc {
	return prometheus.NewDesc(metric.Name, metric.Help, slices.Concat(metric.Labels, moreLabels), nil)
}

func valueType(metric series.Metric) prometheus.ValueType {
	if metric.Counter {
		return prometheus.CounterValue
	}
	return prometheus.GaugeValue
}
