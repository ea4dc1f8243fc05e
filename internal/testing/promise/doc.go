// Package promise tests whether users can upgrade safely. A program written for a released version
// must still compile and work, and the current version must be able to use the data that the
// release left on the nodes.
//
// testdata has one record of what the last release offers. Delete a line of it only together with
// the upgrade step that replaces it:
//
//	api.txt          the exported API, one line per symbol, with exact types
//	surface.txt      flags, exit codes, JSON keys, metrics, labels, alerts and HTTP routes
//
// Each release also has a directory there. The directory never changes, because it records what
// users have:
//
//	node-1.rdb ...   the data that a crashed service left on three nodes
//	record.json      what the tests need to know about that data
//
// "make promise RELEASE=..." records a new release, and fails if a line would be lost.
// testdata/program is a user's program, shared by all releases. Its main.go, built with the
// release, writes the data. Its tests run with the current version.
package promise
