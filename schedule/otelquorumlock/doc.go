// Package otelquorumlock reports locks, ticks and nodes as OpenTelemetry metrics, and runs as
// spans.
//
//	telemetry, err := otelquorumlock.New()
//	client, err := redlock.New(redlock.Config{Addrs: nodes, Observer: telemetry.Locks()})
//	s, err := schedule.New(client, schedule.WithObserver(telemetry.Ticks()))
//	_, err = s.Add("report", gocron.CronJob("0 * * * *", false), telemetry.Run(report))
//
// It is a separate module and imports only the OpenTelemetry API. The application provides the SDK
// and the exporters; without them nothing is recorded. Each part works independently:
//
//	Locks      for redlock.Config.Observer   quorumlock.lock.*, quorumlock.round.duration
//	Ticks      for schedule.WithObserver     quorumlock.tick.*
//	Run        around a job's function       a span for each run or retry
//	Watch      with a client                 quorumlock.node.*, quorumlock.quorum.size
//	WatchJobs  with a scheduler              quorumlock.job.owed.*
//
// The metrics describe only this process. Alert on the state of a job across all replicas, which
// Metrics in package schedule/status reports. docs/monitoring.md lists both sets of metrics.
//
// Job names are attributes. Lock names are not, because there may be a lock for each customer.
package otelquorumlock
