package replicaproc

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/child"
)

// A Replica is one process of a Group. Once it has exited, the group has all its events.
type Replica struct {
	*child.Process
	Name  string
	Input io.WriteCloser // its standard input

	log output
}

// Log returns what the replica has written to its standard error so far.
func (r *Replica) Log() string {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	return string(r.log.text)
}

// Stop closes the replica's input, and waits up to timeout for its exit. It returns an error unless
// the replica has exited with success. If the program ignores its input, send a signal first.
func (r *Replica) Stop(timeout time.Duration) error {
	_ = r.Input.Close() // the process may have exited already
	if !r.WaitFor(timeout) {
		return fmt.Errorf("%s did not shut down within %v", r.Name, timeout)
	}
	return r.exitError()
}

func (r *Replica) exitError() error {
	if r.State().Success() {
		return nil
	}
	return fmt.Errorf("%s: %v\n%s", r.Name, r.State(), r.Log())
}

// An output keeps what a process writes. If onLine is set, it passes each whole line on instead, so
// a line that a kill has cut off is dropped.
type output struct {
	onLine func([]byte)

	mu   sync.Mutex // guards text
	text []byte
}

func (o *output) Write(data []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = append(o.text, data...)
	for o.onLine != nil {
		line, rest, whole := bytes.Cut(o.text, []byte("\n"))
		if !whole {
			break
		}
		o.onLine(line)
		o.text = rest
	}
	return len(data), nil
}
