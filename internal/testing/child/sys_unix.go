//go:build unix && !linux

package child

import "syscall"

const (
	sigStop = syscall.SIGSTOP
	sigCont = syscall.SIGCONT
)

// childAttr returns nil. On these systems, a child survives if the program that started it is
// killed.
func childAttr() *syscall.SysProcAttr { return nil }

// stopped always returns true, because there is no /proc that shows whether the signal took effect.
func stopped(int) (bool, error) { return true, nil }
