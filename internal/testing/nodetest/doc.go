// Package nodetest is one test suite for all kinds of quorum.Node: the fake node in memory,
// embedded miniredis and real redis-server. All must behave alike, so that tests on the fake node
// prove something about real ones.
//
// Limits. It tests only what the library uses: the scripts, INFO replication and subscriptions.
// Failures are tested elsewhere: those of the fake node in its own package, and those of real
// servers in integration.
//
// Files in reading order: nodetest.go (Run), command.go (messages as the engine makes them),
// ask.go (how claims are checked), acquire.go, register.go, guard.go, admit.go, holder.go,
// tick.go, note.go, late.go, names.go, batch.go, forget.go, listener.go.
package nodetest
