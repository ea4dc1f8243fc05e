// Package integration tests whether locks and schedules keep their guarantees on real redis-server
// processes under faults. Each node runs in its own container, behind a proxy that can partition
// it, drop its replies or slow it down. The tests use only the public API of redlock and schedule.
//
//	redlock.Client ──> proxy (toxiproxy, in this process; its address never changes)
//	                     └──> mapped port (changes with each start) ──> container: redis-server
//
// The non-test files start the containers and inject the faults. Each test file covers one kind of
// fault, and fixture_test.go has the shared helpers. A comment such as "redis/go-redis 790" names
// the GitHub issue of another project that a test reproduces.
//
// Containers listen only on 127.0.0.1, on ports that the engine chooses. The tests remove their
// containers. If a run is killed, "make integration" removes the rest.
//
// These helpers are only for this repository. To test your own service in containers, copy
// examples/containers.
//
// This is a separate module, so that users of redlock do not get its dependencies. "make
// integration" runs the tests and needs a container engine on this machine. The module also has the
// commands soak, which runs a schedule under random faults, and bench, which compares quorumlock
// with other libraries.
package integration
