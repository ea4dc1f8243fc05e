//go:build !unix

package redisproc

import (
	"errors"
	"syscall"
)

// There is no redis-server for these systems. This is only here so that the package compiles.
const (
	sigStop = syscall.SIGKILL
	sigCont = syscall.SIGKILL
)

func childAttr() *syscall.SysProcAttr { return nil }

func stopped(int) (bool, error) { return false, errors.ErrUnsupported }
