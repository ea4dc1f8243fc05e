// Package proctest tests schedulers that are processes of their own, on real redis-servers: they are
// killed and frozen in the middle of their runs, and run beside replicas of the released version, which
// is built from git. The package has only tests; the replica is in testdata.
//
// Files in reading order: fleet_test.go, attempts_test.go, released_test.go.
package proctest
