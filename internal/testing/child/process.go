// Package child starts the processes of tests. On Linux they die with the test, even while frozen.
package child

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
)

// A Process is one run of a program. os.Process ensures that no signal is sent after the process
// was reaped, when its ID may belong to another process.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has exited and was reaped
}

// Start starts the command, and a goroutine that waits for it.
func Start(cmd *exec.Cmd) (*Process, error) {
	cmd.SysProcAttr = childAttr()
	p := &Process{cmd: cmd, done: make(chan struct{})}
	started := make(chan error)
	go func() {
		// Linux sends the parent-death signal when the forking thread exits, not when the program
		// does. Pin that thread until the child has exited.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err != nil {
			return
		}
		// ProcessState, which is read later, has the same information as the error.
		_ = cmd.Wait()
		close(p.done)
	}()
	return p, <-started
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done is closed when the process has exited and its output was copied.
func (p *Process) Done() <-chan struct{} { return p.done }

// State says how the process has exited. It must not be running.
func (p *Process) State() *os.ProcessState { return p.cmd.ProcessState }

// Freeze sends SIGSTOP.
func (p *Process) Freeze() error { return p.Signal(sigStop) }

// Frozen reports whether Freeze has taken effect.
func (p *Process) Frozen() (bool, error) { return stopped(p.PID()) }

// Thaw sends SIGCONT.
func (p *Process) Thaw() error { return p.Signal(sigCont) }

// Running reports whether the process has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal sends sig. It returns no error if the process is gone.
func (p *Process) Signal(sig os.Signal) error {
	if err := p.cmd.Process.Signal(sig); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// WaitFor reports whether the process ended within d.
func (p *Process) WaitFor(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-p.done:
		return true
	case <-timer.C:
		return false
	}
}

// Kill kills the process and waits for it to exit.
func (p *Process) Kill() error {
	if err := p.Signal(syscall.SIGKILL); err != nil {
		return err
	}
	<-p.done
	return nil
}
