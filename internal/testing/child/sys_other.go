//go:build !unix

package child

import (
	"errors"
	"syscall"
)

// The tests with processes do not run on these systems. This file only lets the package compile.
const (
	sigStop = syscall.SIGKILL
	sigCont = syscall.SIGKILL
)

func childAttr() *syscall.SysProcAttr { return nil }

func stopped(int) (bool, error) { return false, errors.ErrUnsupported }
