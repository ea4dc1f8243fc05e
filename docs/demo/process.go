package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"time"
)

// start starts a replica process: this program again.
func (s *stage) start(name string, skew time.Duration) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, replicaMode, "-name", name, "-skew", skew.String(),
		"-addrs", joinComma(s.addrs))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.SysProcAttr = childAttr()
	r := &replica{name: name, cmd: cmd, in: in, skew: skew, state: "starting",
		gone: make(chan struct{}), running: make(map[string]int64)}
	started := make(chan error)
	go s.serve(r, out, started)
	return <-started
}

// serve starts the replica, tells so, and takes in what it writes until it is gone.
func (s *stage) serve(r *replica, out io.Reader, started chan<- error) {
	// Linux sends the parent's death signal when the thread that forked ends, not when the program
	// does: this thread stays with the replica.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := r.cmd.Start(); err != nil {
		started <- fmt.Errorf("replica %s: %w", r.name, err)
		return
	}
	s.mu.Lock()
	s.replicas = append(s.replicas, r)
	s.mu.Unlock()
	s.say("%s starts (pid %d)%s", r.name, r.cmd.Process.Pid, skewWords(r.skew))
	started <- nil
	s.read(r, out)
}

func skewWords(skew time.Duration) string {
	if skew == 0 {
		return ""
	}
	return fmt.Sprintf(", clock %v ahead", skew)
}

// read takes in what a replica writes, until it is gone.
func (s *stage) read(r *replica, out io.Reader) {
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		var rec record
		if err := json.Unmarshal(lines.Bytes(), &rec); err != nil {
			s.say("%s wrote nonsense: %v", r.name, err)
			continue
		}
		s.take(r, rec)
	}
	_ = r.cmd.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.state != "killed" {
		r.state = "gone"
	}
	close(r.gone)
}
