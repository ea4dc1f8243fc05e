//go:build !unix

package redisproc

import (
	"errors"
	"syscall"
)

// redis-server does not run on these systems. These declarations only let the package compile.
const (
	sigStop = syscall.SIGKILL
	sigCont = syscall.SIGKILL
)

func childAttr() *syscall.SysProcAttr { return nil }

func stopped(int) (bool, error) { return false, errors.ErrUnsupported }
