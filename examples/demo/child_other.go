//go:build !linux

package main

import "syscall"

// childAttr returns nil. On this platform a frozen replica outlives a killed demo until it is
// resumed.
func childAttr() *syscall.SysProcAttr { return nil }
