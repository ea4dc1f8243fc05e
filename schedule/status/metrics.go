package status

import (
	"context"
	"net/http"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/series"
)

// Metrics returns a handler that reports this replica's jobs and the nodes as Prometheus gauges,
// which their HELP lines explain. A job's values cover its ticks on all replicas, so aggregate
// replicas with max, not sum. A job name with invalid UTF-8, or with control or format characters
// such as U+202E, is quoted as in Go.
//
// If a source has more than 100 rows, at most 100 have gauges of their own: first rows that owe
// ticks, then rows that fail, have different schedules, have run for ten minutes, or are paused.
// One-time jobs that are not rows have such a limit of their own.
//
// A scrape waits at most five seconds for the nodes. While no majority answers, it succeeds within
// one second, and the job metrics keep their last values. Unknown values are omitted.
//
// To add these metrics to a Prometheus registry, use the module schedule/promquorumlock.
func Metrics(s *schedule.Scheduler) http.Handler { return newMetrics(replicaOf(s)) }

// newMetrics returns the handler for a replica, or one that responds with err.
func newMetrics(replica *replica, err error) http.Handler {
	if err != nil {
		return errorHandler("Metrics", err)
	}
	return metricsHandler(replica.scrape)
}

// metricsHandler returns a handler that responds with the result of scrape.
func metricsHandler(scrape func(context.Context) []series.Family) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if allowMethods(w, r, http.MethodGet, http.MethodHead) {
			response{code: http.StatusOK, contentType: "text/plain; version=0.0.4; charset=utf-8",
				body: exposition(scrape(r.Context()))}.send(w, r)
		}
	})
}
