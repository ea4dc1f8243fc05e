// Package promquorumlock reports locks, nodes, jobs and elections to a Prometheus registry.
//
//	metrics := promquorumlock.New()
//	prometheus.MustRegister(metrics)
//	client, err := redlock.New(redlock.Config{Addrs: addrs, Observer: metrics.Locks()})
//	err = metrics.Watch(client)
//
// It is a separate module, because it imports client_golang. Each part works independently:
//
//	Locks           for redlock.Config.Observer   your locks
//	Watch           with a client                 the nodes and their quorum
//	WatchLocker     with a Locker                 its jobs, and the nodes
//	WatchScheduler  with a Scheduler              its jobs, and the nodes
//	WatchElector    with an Elector               its election, and the nodes
//
// The watches have the series of the handlers in package schedule/status, so the alert rules of
// docs/monitoring.md apply. Each metric's HELP text says what it measures. A scrape waits at most
// five seconds for the nodes. While no majority answers, it succeeds within one second.
//
// # Several clients and schedulers
//
// Everything that has the same Prefix and nodes shares its series. Counts, such as the slots in
// use, are added up. A node votes only if it does so for all those clients.
//
// If watched clients differ in their Prefix or nodes, the series of all but the first have the
// label quorumlock_quorum, which names the client. So the alerts count the votes of each client
// separately. Watch an Elector's client first, because its alerts use the nodes without that label.
//
// The metrics of locks cover all clients together. To separate them, give each client the Locks of
// its own Collector. Register each Collector through prometheus.WrapRegistererWith, with a label of
// your own, such as client. Watch everything with only one of them.
//
// The Prometheus exporter of otelquorumlock can share the registry. Do not give it the option
// WithoutScopeInfo: only its scope labels tell some series of the two modules apart.
package promquorumlock
