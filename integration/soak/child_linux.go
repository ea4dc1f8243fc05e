package main

import "syscall"

// childAttr makes the kernel kill a replica when the soak process dies. That includes a frozen
// replica, which cannot notice that its input has ended. The thread that starts the replica must
// stay alive: see replicaGroup.runReplica.
func childAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
