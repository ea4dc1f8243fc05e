package integration

import "syscall"

// childAttr makes the kernel kill a worker when the test process dies. That includes a frozen
// worker, which cannot notice that its input was closed. The thread that starts the worker must
// stay alive: see historyRunner.runWorker.
func childAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
