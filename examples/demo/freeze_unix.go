//go:build unix

package main

import "syscall"

// The signals that suspend and resume a process.
const (
	stopSignal     = syscall.SIGSTOP
	continueSignal = syscall.SIGCONT
)
