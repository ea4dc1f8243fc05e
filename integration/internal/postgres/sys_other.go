//go:build !linux

package postgres

import "syscall"

// childAttr returns nil. On these systems, the server runs as the current user, and survives if
// this program is killed.
func childAttr() *syscall.SysProcAttr { return nil }

func giveToServer(string) error { return nil }
