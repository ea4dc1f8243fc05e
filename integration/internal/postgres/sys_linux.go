package postgres

import (
	"os"
	"syscall"
)

// nobody is the user and group of the server if this program runs as root, which PostgreSQL
// refuses.
const nobody = 65534

// childAttr makes the kernel end the child when the thread that started it exits.
func childAttr() *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT} // PostgreSQL's immediate shutdown
	if os.Geteuid() == 0 {
		attr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return attr
}

// giveToServer makes the server's user the owner of a file.
func giveToServer(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Chown(path, nobody, nobody)
}
