package worker

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
)

// A Pool is the worker processes of one library. The parent process takes no locks itself. It sends
// requests and collects the replies.
type Pool struct {
	Library *peers.Library
	clients int // in all workers together
	workers []*process

	mu    sync.Mutex // guards holds; workers no longer changes once a workload has started
	holds holdTracker
}

// The time that a worker gets to open its clients, to reply, and to exit.
const openTimeout, replyTimeout, exitTimeout = time.Minute, 30 * time.Second, 20 * time.Second

// Start starts the workers and distributes the clients among them. The caller must close the Pool
// even if Start fails.
func Start(
	ctx context.Context, lib *peers.Library, addrs []string, clients, processes int,
) (*Pool, error) {
	p := &Pool{Library: lib, clients: clients}
	for i, s := range distribute(0, clients, min(processes, clients)) {
		name := fmt.Sprintf("%s, process %d", lib.Name, i+1)
		cfg := config{Library: lib.Name, Process: i, Addrs: addrs, Clients: s.clients}
		w, err := p.startWorker(name, cfg)
		if err != nil {
			return p, fmt.Errorf("%s: %w", name, err)
		}
		p.workers = append(p.workers, w)
	}
	for _, w := range p.workers {
		if _, err := w.receive(ctx, openTimeout); err != nil {
			return p, err
		}
	}
	return p, nil
}

// startWorker starts one process. Its stop function ends it.
func (p *Pool) startWorker(name string, cfg config) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(cfg)
	if err != nil {
		return nil, err
	}
	w := &process{name: name, cmd: exec.Command(self), replies: make(chan reply)}
	w.cmd.Env = append(os.Environ(), configVariable+"="+string(text))
	w.cmd.Stderr = &w.stderr
	if w.stdin, err = w.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	w.requests = json.NewEncoder(w.stdin)
	stdout, err := w.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := w.cmd.Start(); err != nil {
		return nil, err
	}
	w.stop = sync.OnceValue(w.closeAndWait)
	go p.readReplies(w, stdout)
	return w, nil
}

// readReplies runs until the worker's output ends.
func (p *Pool) readReplies(w *process, stdout io.Reader) {
	defer close(w.replies)
	decoder := json.NewDecoder(stdout)
	for {
		var r reply
		if decoder.Decode(&r) != nil {
			return // the next receive reports that the worker has exited
		}
		if r.Hold != nil {
			p.resumePrevious(*r.Hold)
			continue
		}
		w.replies <- r
	}
}

// resumePrevious lets the caller that now has a successor ask for the lock again.
//
// The message travels in parallel with the hand-off, but it is not free (see PipeRoundTrip): it
// passes two pipes and this process, uses the same CPUs, and meanwhile one caller is not waiting.
// With two waiters, both can be paused when the lock is next released. The lock then stays free
// until one resumes, and the faster a library is, the more often that happens.
func (p *Pool) resumePrevious(h Hold) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if previous, ok := p.holds.add(h); ok {
		// An error means that the worker has exited, which the next receive reports.
		_ = p.workers[previous.Process].send(request{Op: opResume, Caller: previous.Caller})
	}
}

// StartHandoffs makes callers pass the lock around until Stop. They share the given number of
// clients.
func (p *Pool) StartHandoffs(name string, callers, clients int) error {
	return p.startWorkload(opHandoff, name, distribute(callers, clients, len(p.workers)))
}

// StartWaiting makes one caller hold the lock until Stop, while waiters other callers wait for it.
func (p *Pool) StartWaiting(ctx context.Context, name string, waiters int) error {
	shares := distribute(waiters+1, p.clients, len(p.workers))
	if err := p.startWorkload(opHold, name, shares[:1]); err != nil {
		return err
	}
	if _, err := p.workers[0].receive(ctx, replyTimeout); err != nil {
		return err
	}
	return p.startWorkload(opWait, name, shares)
}

// startWorkload sends op to every worker whose share has callers.
func (p *Pool) startWorkload(op, name string, shares []share) error {
	p.mu.Lock()
	p.holds = holdTracker{}
	p.mu.Unlock()
	all := make([]int, len(shares))
	for i, s := range shares {
		all[i] = s.callers
	}
	for i, s := range shares {
		if s.callers == 0 {
			continue
		}
		r := request{Op: op, Name: name, Clients: s.clients, Callers: s.callers, AllCallers: all}
		if err := p.workers[i].send(r); err != nil {
			return err
		}
	}
	return nil
}

// PipeRoundTrip returns the median time of a message to an idle worker and back. The message in
// resumePrevious also passes two pipes, so it takes about as long.
func (p *Pool) PipeRoundTrip(ctx context.Context) (time.Duration, error) {
	const samples = 200
	took := make([]time.Duration, 0, samples)
	for range samples {
		start := time.Now()
		if err := p.workers[0].send(request{Op: opCPUTime}); err != nil {
			return 0, err
		}
		if _, err := p.workers[0].receive(ctx, replyTimeout); err != nil {
			return 0, err
		}
		took = append(took, time.Since(start))
	}
	return stats.Median(took), nil
}

// CPUTime returns the CPU time that all workers have used.
func (p *Pool) CPUTime(ctx context.Context) (total time.Duration, err error) {
	replies, err := p.callAll(ctx, request{Op: opCPUTime})
	for _, r := range replies {
		total += r.CPUTime
	}
	return total, err
}

// Stop ends the workload and returns its log. All waiters stop before the holder unlocks.
func (p *Pool) Stop(ctx context.Context) (log Log, err error) {
	if _, err := p.callAll(ctx, request{Op: opStopCallers}); err != nil {
		return log, err
	}
	replies, err := p.callAll(ctx, request{Op: opFinish})
	for _, r := range replies {
		log.Holds = append(log.Holds, r.Log.Holds...)
		log.Failed += r.Log.Failed
		if log.FirstError == "" {
			log.FirstError = r.Log.FirstError
		}
	}
	return log, err
}

// callAll sends a request to every worker. It returns all replies, or none and an error.
func (p *Pool) callAll(ctx context.Context, req request) ([]reply, error) {
	for _, w := range p.workers {
		if err := w.send(req); err != nil {
			return nil, err
		}
	}
	var replies []reply
	for _, w := range p.workers {
		r, err := w.receive(ctx, replyTimeout)
		if err != nil {
			return nil, err
		}
		replies = append(replies, r)
	}
	return replies, nil
}

// Close stops all workers and waits until they have exited.
func (p *Pool) Close() error {
	errs := make([]error, len(p.workers))
	var wg sync.WaitGroup
	for i, w := range p.workers {
		wg.Go(func() { errs[i] = w.stop() })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// A process is the parent's handle on one worker.
type process struct {
	name    string // for errors; includes the library's name
	cmd     *exec.Cmd
	stdin   io.WriteCloser
	stderr  bytes.Buffer // complete once the worker has exited
	replies chan reply   // closed when the worker's output ends
	stop    func() error // idempotent

	mu       sync.Mutex // guards requests
	requests *json.Encoder
}

func (w *process) send(r request) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.requests.Encode(r); err != nil {
		return fmt.Errorf("%s: %w", w.name, err)
	}
	return nil
}

// receive waits for the next reply.
func (w *process) receive(ctx context.Context, timeout time.Duration) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case r, ok := <-w.replies:
		if !ok {
			return r, fmt.Errorf("%s: exited unexpectedly", w.name) // Pool.Close reports why
		}
		if r.Err != "" {
			return r, fmt.Errorf("%s: %s", w.name, r.Err)
		}
		return r, nil
	case <-ctx.Done():
		return reply{}, fmt.Errorf("%s: no reply: %w", w.name, ctx.Err())
	}
}

// closeAndWait closes the worker's input, and kills the worker if it does not exit in time.
func (w *process) closeAndWait() error {
	kill := time.AfterFunc(exitTimeout, func() { _ = w.cmd.Process.Kill() })
	defer kill.Stop()
	_ = w.stdin.Close()
	for range w.replies { // Wait must not be called before the output has been read
	}
	if err := w.cmd.Wait(); err != nil {
		stderr := w.stderr.Bytes()
		return fmt.Errorf("%s: %w: %s", w.name, err, stderr[max(0, len(stderr)-1000):])
	}
	return nil
}
