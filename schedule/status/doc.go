// Package status shows a schedule.Scheduler over HTTP: a Page for people, Metrics for Prometheus,
// and Health for probes.
//
//	mux.Handle("/jobs/", http.StripPrefix("/jobs", status.Page(s)))
//	mux.Handle("/metrics", status.Metrics(s))
//	mux.Handle("/healthz", status.Health(s))
//
// The handlers do not authenticate anybody. They show names of jobs and replicas, addresses of
// nodes, and errors of runs, so mount them behind your own login or on an internal port.
//
// What became of a tick is read from the nodes, so every replica shows the runs of all. The handlers
// of a Scheduler share what they read: the nodes are asked at most once a second however many
// look, and not at all while nobody does. There is nothing to close. Given a nil Scheduler or a
// faulty option, a handler answers 500 and says what is wrong.
//
// Files in reading order: source.go, records.go and others.go ask the nodes; snapshot.go and job.go
// are what is known; health.go, metrics.go and page.go answer, and origin.go refuses other sites;
// view.go, index.go, detail.go, strip.go and words.go put it into words and bars for the templates in
// ui; text.go bounds and escapes what users wrote; reply.go sends it.
package status
