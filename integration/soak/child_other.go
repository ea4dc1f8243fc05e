//go:build !linux

package main

import "syscall"

// childAttr returns nil, because this system cannot kill a process when its parent dies. A replica
// still exits when its input ends, unless it is frozen.
func childAttr() *syscall.SysProcAttr { return nil }
