// Package status shows the state of a schedule.Scheduler over HTTP: [Page] for people, [Metrics]
// for Prometheus, and [Health] for probes.
//
//	mux.Handle("/jobs/", http.StripPrefix("/jobs", status.Page(s)))
//	mux.Handle("/metrics", status.Metrics(s))
//	mux.Handle("/healthz", status.Health(s))
//
// The handlers do no authentication. They show job and replica names, node addresses and the errors
// of runs, so mount them behind your own login or on an internal port. The page is read-only unless
// [WithControls] adds buttons that pause, run, rerun and cancel jobs. docs/monitoring.md is the
// guide.
//
// A tick is one scheduled time of a job. The status of each tick is read from the Redis nodes, so
// every replica shows the runs of all replicas. The handlers of one Scheduler share a cache. The
// nodes are read at most once a second, however many requests arrive, and never without a request.
//
// There is nothing to close. Given a nil Scheduler or an invalid option, a handler responds with
// status 500 and the reason.
package status
