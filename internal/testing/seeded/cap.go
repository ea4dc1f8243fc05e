package seeded

import "math"

// Cap returns how many of a run's scenarios may hit a known limit of the product, such as a
// rare race, which the given share of all scenarios hits. New seeds find such a race now and then,
// and that must not fail the run. By chance, fewer than one run in 1,000 exceeds the cap. With a
// share of 0.1 %, it is 2 of 50 scenarios, and 10 of 3,000.
//
// A checker must recognize the limit by its facts. Any other deviation fails at once.
func Cap(share float64, scenarios uint64) int {
	const certainty = 0.999
	mean := share * float64(scenarios)
	hits := 0
	covered := math.Exp(-mean) // the chance of at most that many hits, by the Poisson distribution
	for covered < certainty {
		hits++
		logFactorial, _ := math.Lgamma(float64(hits + 1))
		covered += math.Exp(float64(hits)*math.Log(mean) - mean - logFactorial)
	}
	if mean > 0 {
		return max(hits, 1) // a seed that passes among many must also pass alone
	}
	return hits
}
