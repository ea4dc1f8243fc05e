// Package otelquorumlock reports locks, ticks and nodes as OpenTelemetry metrics, and runs as spans.
//
// It is a module of its own and imports only the API of OpenTelemetry. The application brings the
// SDK and the exporters; without them nothing is recorded. Each part works without the others:
//
//	Locks  for redlock.Config.Observer   quorumlock.lock.*, quorumlock.round.duration
//	Ticks  for schedule.WithObserver     quorumlock.tick.*
//	Run    around a job's function       a span for each run
//	Watch  with a client                 quorumlock.node.*
//
// The figures are those of this process. The state of a job on all replicas together, which is what
// to alert on, comes from Metrics in package schedule/status. docs/monitoring.md lists both.
//
// Names of jobs are attributes. Names of locks are not, because there may be one for each customer.
//
// Files in reading order: telemetry.go, options.go, locks.go, ticks.go, span.go, nodes.go,
// attributes.go, instruments.go.
package otelquorumlock
