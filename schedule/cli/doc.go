// Package cli is the body of the quorumlock command. It exports only [Main].
//
// The documentation of redlock/cmd/quorumlock describes the command, and how to install it.
//
// The body is in this directory because it needs the scheduler's internal packages.
package cli
