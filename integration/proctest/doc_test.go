// Package proctest tests schedulers that run as separate processes, on real Redis servers. The
// tests kill and freeze replicas in the middle of their runs, keep stalling all processes, and run
// replicas beside those of the last release, which is built from git. The package has only tests;
// the replica programs are in testdata.
package proctest
