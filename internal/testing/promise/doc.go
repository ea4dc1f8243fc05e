// Package promise holds tests of what users rely on when they take a newer version: a program that
// was written for a released version compiles and works, and what that version left on the nodes
// is gone on with.
//
// For each release there is a directory in testdata. It never changes, because it is what users
// have:
//
//	api.txt          the exported API, a line for each thing, with exact types
//	names.go         a file that uses every one of these names from outside of the module
//	quorum.go        optional, not generated: what a program could use of package quorum
//	surface.txt      flags, exit codes, JSON keys, metrics, labels, alerts and HTTP routes
//	node-1.rdb ...   what a service that died left on three nodes
//	record.json      what a check has to know about that
//
// "make promise RELEASE=..." makes the directory of a new release. testdata/program is a user's
// program, the same for all releases: its main.go leaves the data, and its tests are run with
// today's version.
//
// Files in reading order: api.go, names.go, outside.go, surface.go, then record/main.go, which
// makes a release's directory, and promise_test.go.
package promise
