// Package cli is the body of the quorumlock command. It exports only [Main].
//
// To use the command, install it from the path below, whose documentation describes it:
//
//	go install github.com/quorumlock/quorumlock/redlock/cmd/quorumlock@latest
//
// The body is in this directory because it needs the scheduler's internal packages.
package cli
