// Package status shows the state of scheduled jobs over HTTP: [Page] for people, [Metrics]
// for Prometheus, and [Health] for probes. docs/monitoring.md is the guide.
//
// A gocron program on Locker.NewScheduler gets the three handlers from [ForLocker]:
//
//	mux.Handle("/jobs", status.ForLocker(locker).Page())
//
// With an Elector, use [ForElector]. With a schedule.Scheduler, call the functions:
//
//	mux.Handle("/jobs/", http.StripPrefix("/jobs", status.Page(s)))
//	mux.Handle("/metrics", status.Metrics(s))
//	mux.Handle("/healthz", status.Health(s)) // for readiness: /healthz?need=access
//
// The handlers do no authentication. They show job and replica names, node addresses and the errors
// of runs, so mount them behind your own login or on an internal port.
//
// The handlers of one Scheduler, Locker or Elector read the nodes only on request, and at most once
// a second; with 100,000 jobs, every 20 s. Beside many jobs, the page of one job has its own read.
// There is nothing to close. Given nil or an invalid option, a handler responds with status 500 and
// the reason.
package status
