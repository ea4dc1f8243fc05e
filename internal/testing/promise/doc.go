// Package promise tests whether users can upgrade safely. A program written for a released version
// must still compile and work, and the current version must be able to use the data that the
// release left on the nodes.
//
// Each release has a directory in testdata. The directory never changes, because it records what
// users have:
//
//	api.txt          the exported API, one line per symbol, with exact types
//	quorum.go        optional, not generated: what a program could use of package quorum
//	surface.txt      flags, exit codes, JSON keys, metrics, labels, alerts and HTTP routes
//	node-1.rdb ...   the data that a crashed service left on three nodes
//	record.json      what the tests need to know about that data
//
// testdata/names.go uses each symbol of the newest release from outside the module. That includes
// the symbols of all earlier releases.
//
// "make promise RELEASE=..." creates the directory for a new release. testdata/program is a user's
// program, shared by all releases. Its main.go, built with the release, writes the data. Its tests
// run with the current version.
package promise
