//go:build !unix

package main

import "syscall"

// This platform cannot suspend a process. The demo reports that and continues.
const (
	stopSignal     = syscall.Signal(0)
	continueSignal = syscall.Signal(0)
)
