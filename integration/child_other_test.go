//go:build !linux

package integration

import "syscall"

// childAttr returns nil, because this system cannot kill a process when its parent dies.
func childAttr() *syscall.SysProcAttr { return nil }
