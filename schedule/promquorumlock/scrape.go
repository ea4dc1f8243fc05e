package promquorumlock

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumlock/quorumlock/schedule/internal/series"
)

// quorumLabel names a client. The alert rules count the votes for each of its values.
const quorumLabel = "quorumlock_quorum"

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
	key := strings.Join(sample.Labels, "\xff") // valid UTF-8 never has this byte
	if earlier, ok := f.samples[key]; ok {
		sample.Value = f.Merge(earlier.Value, sample.Value)
	}
	f.samples[key] = sample
}

func (s scrape) send(metrics chan<- prometheus.Metric) {
	for key, family := range s {
		var names, values []string
		if key.quorum != "" {
			names = []string{quorumLabel}
			values = []string{key.quorum}
		}
		desc := describe(family.Metric, names...)
		for _, sample := range family.samples {
			metric, err := prometheus.NewConstMetric(desc, valueType(family.Metric), sample.Value,
				slices.Concat(sample.Labels, values)...)
			if err != nil {
				metric = prometheus.NewInvalidMetric(desc, err)
			}
			metrics <- metric
		}
	}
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
