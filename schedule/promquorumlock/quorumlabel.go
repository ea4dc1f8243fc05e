package promquorumlock

import (
	"log/slog"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// This file names the label that tells clients apart. A program may have added quorumLabel itself,
// with prometheus.WrapRegistererWith, and one series with that label twice fails the whole scrape.

const (
	// quorumLabel names a client. The alert rules count the votes for each of its values.
	quorumLabel = "quorumlock_quorum"
	// otherQuorumLabel replaces quorumLabel if the Registerer adds that.
	otherQuorumLabel = "quorumlock_other_quorum"
)

// A labelProbe is the first metric of a scrape, and shows the labels that the Registerer adds. A
// registry handles the metrics of a collector in order, and in one goroutine. So the probe has all
// its labels when the registry turns to a later metric.
type labelProbe struct {
	prometheus.Metric
	written *dto.Metric
	warning *sync.Once // of the Collector
}

// Write implements prometheus.Metric. A wrapping Registerer then adds its labels to out.
func (p *labelProbe) Write(out *dto.Metric) error {
	p.written = out
	return p.Metric.Write(out)
}

// freeLabel returns the name of the label for a client.
func (p *labelProbe) freeLabel() string {
	isTaken := func(l *dto.LabelPair) bool { return l.GetName() == quorumLabel }
	if !slices.ContainsFunc(p.written.GetLabel(), isTaken) {
		return quorumLabel
	}
	p.warning.Do(func() {
		slog.Warn("promquorumlock: the alerts cannot tell the watched clients apart, because the" +
			" Registerer adds the label quorumlock_quorum; give that label another name, and watch" +
			" all clients with one Collector")
	})
	return otherQuorumLabel
}

// A lazyMetric is made when the registry turns to it.
type lazyMetric func() prometheus.Metric

func (m lazyMetric) Desc() *prometheus.Desc      { return m().Desc() }
func (m lazyMetric) Write(out *dto.Metric) error { return m().Write(out) }
