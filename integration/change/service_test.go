package change

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodeplan"
)

// settings are the argument of a replica.
type settings struct {
	Name, Prefix   string
	Addrs, Joining []string
	TTL            time.Duration
	Locker         bool
	Jobs           []job
}

// A version is what a deploy rolls out.
type version struct {
	binary string
	list   nodeplan.List
}

// A replica is a process of the program in testdata.
type replica struct {
	name    string
	logFile string
	cmd     *exec.Cmd
	stdin   io.Closer
	gone    chan struct{} // closed when the process has exited
}

// A service is two replicas, and the events of all replicas that it ever had.
type service struct {
	*operator
	jobs   []job
	locker bool // the replicas use a bound Locker

	slots   [2]*replica // nil if the slot is empty
	started []*replica
	logs    string        // directory
	pipe    *os.File      // the standard output of all replicas
	drained chan struct{} // closed when all events are read

	mu  sync.Mutex // guards all
	all []event
}

// newService returns a service without replicas.
func newService(o *operator, jobs []job) *service {
	r, w, err := os.Pipe()
	if err != nil {
		o.Fatal(err)
	}
	s := &service{operator: o, jobs: jobs, logs: o.TempDir(), pipe: w, drained: make(chan struct{})}
	go s.read(r)
	o.Cleanup(func() {
		for _, r := range s.started {
			_ = r.cmd.Process.Kill() // most have exited
			if <-r.gone; o.Failed() {
				o.Logf("log of %s:\n%s", r.name, r.log())
			}
		}
		s.drain()
	})
	return s
}

// read collects events until all replicas have exited and drain is called.
func (s *service) read(pipe *os.File) {
	defer close(s.drained)
	defer pipe.Close()
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			s.Errorf("event %q: %v", lines.Text(), err)
		}
		s.mu.Lock()
		s.all = append(s.all, e)
		s.mu.Unlock()
	}
}

// drain waits for the last events. No replica may be running.
func (s *service) drain() {
	_ = s.pipe.Close() // it may be closed already
	<-s.drained
}

// events returns the events so far. The caller must not change them.
func (s *service) events() []event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all
}

// awaitEvent waits for an event that matches, and returns it.
func (s *service) awaitEvent(what string, match func(event) bool) (found event) {
	s.Helper()
	s.await(what, func() error {
		events := s.events()
		i := slices.IndexFunc(events, match)
		if i < 0 {
			return errors.New("no such event")
		}
		found = events[i]
		return nil
	})
	return found
}

// roll replaces the replica in a slot. The new one is ready before the old one shuts down.
func (s *service) roll(slot int, v version) *replica {
	s.Helper()
	r := s.start(v)
	s.awaitEvent(r.name+" to be ready", func(e event) bool {
		return e.Kind == ready && e.Replica == r.name
	})
	s.stop(slot)
	s.slots[slot] = r
	return r
}

func (s *service) start(v version) *replica {
	s.Helper()
	name := fmt.Sprintf("%s#%d", short(v.list), len(s.started)+1)
	arg, err := json.Marshal(settings{
		Name: name, Prefix: s.prefix, Addrs: s.resolve(v.list.Addrs),
		Joining: s.resolve(v.list.Joining), TTL: s.ttl, Locker: s.locker, Jobs: s.jobs,
	})
	s.check(err)
	r := &replica{name: name, logFile: filepath.Join(s.logs, name),
		cmd: exec.Command(v.binary, string(arg)), gone: make(chan struct{})}
	log, err := os.Create(r.logFile)
	s.check(err)
	defer log.Close()
	r.cmd.Stdout, r.cmd.Stderr = s.pipe, log
	r.cmd.Env = append(os.Environ(), "GOMAXPROCS=1") // idle threads cost processor time
	r.stdin, err = r.cmd.StdinPipe()
	s.check(err)
	s.check(r.cmd.Start())
	go func() {
		defer close(r.gone)
		_ = r.cmd.Wait() // stop checks the exit status
	}()
	s.started = append(s.started, r)
	return r
}

// stop shuts down the replicas in slots.
func (s *service) stop(slots ...int) {
	s.Helper()
	for _, slot := range slots {
		r := s.slots[slot]
		if r == nil {
			continue
		}
		s.slots[slot] = nil
		_ = r.stdin.Close() // the process may have exited already
		select {
		case <-r.gone:
		case <-time.After(2 * time.Minute):
			s.Fatalf("%s does not shut down", r.name)
		}
		if !r.cmd.ProcessState.Success() {
			s.Fatalf("%s: %v", r.name, r.cmd.ProcessState)
		}
	}
}

func (s *service) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// log returns what the replica has logged so far.
func (r *replica) log() string {
	text, err := os.ReadFile(r.logFile)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// alarm returns the first line in which the replica logged an unsafe list of nodes, or "".
func (r *replica) alarm() string {
	for line := range strings.Lines(r.log()) {
		if strings.Contains(line, `level=ERROR msg="redlock: clients disagree about the nodes`) {
			return line
		}
	}
	return ""
}
