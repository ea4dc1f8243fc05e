package otelquorumlock

import (
	"sync"

	"go.opentelemetry.io/otel/attribute"

	"github.com/quorumlock/quorumlock/schedule"
)

// maxOneTimeNames is how many one-time jobs get series of their own. A service can have such a job
// for each order. The SDK never forgets a series, and merges all new ones once a metric has 2,000.
// The first failure of a nightly job would then have no name.
const maxOneTimeNames = 100

var otherOneTimeJobs = jobKey.String("(other one-time jobs)")

// jobNames chooses the name of a job in metrics. A job keeps its name, so that the end of a run
// counts in the same series as its start. The zero value is ready for use.
type jobNames struct {
	mu      sync.Mutex // guards oneTime
	oneTime map[string]bool
}

func (n *jobNames) of(e schedule.TickEvent) attribute.KeyValue {
	if e.OneTime && !n.admit(e.Tick.Job) {
		return otherOneTimeJobs
	}
	return jobName(e.Tick)
}

// admit reports whether a one-time job is among the first.
func (n *jobNames) admit(job string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.oneTime == nil {
		n.oneTime = make(map[string]bool)
	}
	if len(n.oneTime) < maxOneTimeNames {
		n.oneTime[job] = true
	}
	return n.oneTime[job]
}

// withRequest returns the job's name and, if an operator requested the run, the kind of request.
func (n *jobNames) withRequest(e schedule.TickEvent) []attribute.KeyValue {
	switch {
	case e.Tick.Rerun:
		return []attribute.KeyValue{n.of(e), requestKey.String("rerun")}
	case e.Tick.Manual:
		return []attribute.KeyValue{n.of(e), requestKey.String("manual")}
	}
	return []attribute.KeyValue{n.of(e)}
}
