package promquorumlock

import (
	"math"
	"sync"

	"github.com/quorumlock/quorumlock/schedule/internal/series"
)

// termsMetric is the counter whose first term the alert LeaderFlaps ignores, so that no deploy
// counts. Its total omits the first term of each later elector, so that no reload counts.
const termsMetric = "quorumlock_election_terms_total"

// counters keeps the total of each counter. A sum over the current watches would fall when a reload
// replaces one of them. The total lacks what a replaced watch has counted after its last scrape.
type counters struct {
	mu     sync.Mutex // guards totals, and the field counted of each watch
	totals map[seriesKey]float64
}

// A seriesKey names a series.
type seriesKey struct {
	familyKey
	labels string // see joinLabels
}

// count adds what a watch has counted since its last scrape. It returns the family with the totals.
func (c *counters) count(w watch, quorum string, family series.Family) series.Family {
	c.mu.Lock()
	defer c.mu.Unlock()
	totals := series.Family{Metric: family.Metric}
	totals.Merge = math.Max // the total for a later watch includes the earlier ones
	for _, sample := range family.Samples {
		key := seriesKey{familyKey{family.Name, quorum}, joinLabels(sample)}
		own := seriesKey{familyKey{name: family.Name}, key.labels}
		increase := max(sample.Value-w.counted[own], 0) // a concurrent scrape may have read more
		isFirstTerm := family.Name == termsMetric && increase > 0 && w.counted[own] == 0
		w.counted[own] += increase
		if isFirstTerm && c.totals[key] > 0 {
			increase--
		}
		c.totals[key] += increase
		totals.Samples = append(totals.Samples,
			series.Sample{Labels: sample.Labels, Value: c.totals[key]})
	}
	return totals
}
