// Package series answers one question: how does promquorumlock get the metrics of package status?
//
// Package status owns the table of metrics. It writes them as text for its handlers, and offers
// them here as values. So neither package needs a public API for the other.
//
// promquorumlock is a separate module, and a user can upgrade the root module alone. So this
// package must keep its path and everything that it exports.
package series

import "context"

// Package status sets these variables when it is initialized.
var (
	// Table has every metric that a Source can report.
	Table []Metric

	// Open returns the Source for a pointer to a redlock.Client, or to a Scheduler, Locker or
	// Elector of package schedule. It fails if no constructor has made the value.
	Open func(subject any) (Source, error)
)

// A Metric is one row of the table.
type Metric struct {
	Name, Help string
	Counter    bool     // otherwise it is a gauge
	Labels     []string // the names of its labels

	// Merge combines two values of one series, from two Sources with the same Quorum.
	Merge func(a, b float64) float64
}

// A Family is a metric with its samples. It may have none.
type Family struct {
	Metric
	Samples []Sample
}

// A Sample is the value of one series.
type Sample struct {
	Labels []string // valid UTF-8, in the order of Metric.Labels; samples may share the slice
	Value  float64
}

// A Source reports the metrics of one client, scheduler, locker or elector, always with those of
// its nodes. Its functions may be called concurrently.
type Source struct {
	Quorum   string // names the client by its prefix and nodes, in valid UTF-8
	Election string // the name of an elector's election; empty for any other Source

	// Read blocks like a scrape of status.Metrics.
	Read func(context.Context) []Family
	// Ended reports whether the client or the elector is closed, or the scheduler is shut down.
	Ended func() bool
	// ClientClosed reports whether the client is closed.
	ClientClosed func() bool
}
