package main

import "syscall"

// childAttr makes the kernel kill a replica when the demo exits. A frozen replica would not notice
// that its standard input was closed. The forking thread must stay alive: see cluster.serve.
func childAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
