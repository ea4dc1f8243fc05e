// Package worker runs the callers that contend for one lock in separate processes, as the replicas
// of a service would.
//
// A Pool starts the workers by running the current executable again with QUORUMLOCK_BENCH_WORKER
// set, so a program that uses a Pool must call Main first. Each worker opens clients of one
// library. It reads requests from standard input and writes replies to standard output, both as
// JSON. It exits when its input ends, so it never outlives the parent.
//
// During hand-offs, a caller that has released the lock does not ask again until another caller
// has held it. Otherwise a library whose waiters sleep could pass the lock from one caller to the
// same caller and have that counted. Workers report each hold to the Pool, which then resumes the
// previous holder.
package worker
