package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/internal/testing/cpu"
)

// configVariable makes a process a worker. Its value is a config in JSON.
const configVariable = "QUORUMLOCK_BENCH_WORKER"

// A config says which clients a worker opens.
type config struct {
	Library string
	Process int // the worker's index in the Pool
	Addrs   []string
	Clients int
}

// A request is a message from the Pool to a worker.
type request struct {
	Op               string
	Name             string // of the lock
	Clients, Callers int    // this worker's share
	AllCallers       []int  // the number of callers in each worker
	Caller           int    // for opResume
}

const (
	opHandoff     = "handoff"      // all callers lock and unlock in a loop
	opResume      = "resume"       // the caller has a successor and may lock again
	opHold        = "hold"         // the first caller takes the lock; replies once it holds it
	opWait        = "wait"         // all other callers wait for the lock
	opCPUTime     = "cpu time"     // replies with the CPU time of the process
	opStopCallers = "stop callers" // replies once no caller locks or waits
	opFinish      = "finish"       // releases the lock of opHold and replies with the log
)

// A reply is a message from a worker to the Pool. Besides answering requests, a worker sends an
// empty reply when its clients are open, and a Hold whenever a caller gets the lock.
type reply struct {
	Hold    *Hold         `json:",omitempty"`
	Log     *Log          `json:",omitempty"`
	CPUTime time.Duration `json:",omitempty"`
	Err     string        `json:",omitempty"` // the benchmark cannot continue
}

// RunIfChild runs the worker and exits if a Pool started this process. Otherwise it returns at once.
func RunIfChild() {
	text := os.Getenv(configVariable)
	if text == "" {
		return
	}
	signal.Ignore(os.Interrupt) // Ctrl-C reaches all processes, but the parent stops its workers
	var cfg config
	err := json.Unmarshal([]byte(text), &cfg)
	if err == nil {
		err = serve(cfg, os.Stdin, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err) // becomes part of the parent's error
		os.Exit(1)
	}
	os.Exit(0)
}

// A worker is the state of a worker process.
type worker struct {
	config
	clients  []peers.Client
	workload *workload // nil if none is running

	mu      sync.Mutex // guards replies
	replies *json.Encoder
}

// serve handles requests until in ends.
func serve(cfg config, in io.Reader, out io.Writer) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	requests := make(chan request)
	go func() { // returns when in ends, and then cancels whatever is running
		defer cancel()
		defer close(requests)
		decoder := json.NewDecoder(in)
		for {
			var r request
			if decoder.Decode(&r) != nil {
				return
			}
			select {
			case requests <- r:
			case <-ctx.Done():
				return
			}
		}
	}()
	w := &worker{config: cfg, replies: json.NewEncoder(out)}
	defer func() {
		for _, c := range w.clients {
			err = errors.Join(err, c.Close())
		}
	}()
	if err := w.openClients(ctx); err != nil {
		w.send(reply{Err: err.Error()})
		return nil // the parent has the error
	}
	w.send(reply{})
	for r := range requests {
		w.handle(ctx, r)
	}
	w.finishWorkload()
	return nil
}

// openClients opens the clients and warms each one up.
func (w *worker) openClients(ctx context.Context) error {
	lib, err := peers.Named(w.Library)
	if err != nil {
		return err
	}
	for i := range w.Clients {
		c, err := lib.Open(ctx, lib.Addrs(w.Addrs), nil)
		if err != nil {
			return err
		}
		w.clients = append(w.clients, c)
		if err := peers.WarmUp(ctx, c, lib.Key("warm up", w.Process, i)); err != nil {
			return err
		}
	}
	return nil
}

// send ignores errors: if the parent is gone, the input ends too, and the worker exits.
func (w *worker) send(r reply) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.replies.Encode(r)
}

// handle carries out one request. A workload that it starts continues in the background.
func (w *worker) handle(ctx context.Context, r request) {
	switch r.Op {
	case opHandoff:
		w.workload = w.newWorkload(ctx, r)
		w.workload.startCallers(0, w.workload.lockInLoop)
	case opHold:
		w.workload = w.newWorkload(ctx, r)
		w.send(reply{Err: errorText(w.workload.hold(ctx))})
	case opWait:
		first := 1 // caller 0 is the holder
		if w.workload == nil {
			w.workload, first = w.newWorkload(ctx, r), 0
		}
		w.workload.startCallers(first, w.workload.wait)
	case opResume:
		// A caller gets one resume per hold, so its buffer has room. A resume that arrives after
		// the workload has finished is dropped.
		if w.workload != nil {
			w.workload.resume[r.Caller] <- struct{}{}
		}
	case opCPUTime:
		w.send(reply{CPUTime: cpu.Used()})
	case opStopCallers:
		if w.workload != nil {
			w.workload.stopCallers()
		}
		w.send(reply{})
	case opFinish:
		log := w.finishWorkload()
		w.send(reply{Log: &log})
	default:
		w.send(reply{Err: fmt.Sprintf("unknown request %q", r.Op)})
	}
}

// finishWorkload ends the current workload, if there is one.
func (w *worker) finishWorkload() (log Log) {
	if w.workload != nil {
		log = w.workload.finish()
		w.workload = nil
	}
	return log
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
