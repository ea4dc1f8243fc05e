package search

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// A Host is the machine of one client: its clock, and its connections.
type Host struct {
	Nodes []redisnode.Node

	wires []*wire // the same as Nodes
	ahead atomic.Int64
	step  sync.WaitGroup
}

// Host returns the host of a client. Each of its connections has another delay than any other of
// the scene, so that the messages have a fixed order.
func (s *Stage) Host(name string) *Host {
	if s.hosts[name] == nil {
		h := new(Host)
		for i, node := range s.Nodes {
			delay := time.Duration(i+1)*500*time.Microsecond + time.Duration(name[0])*10
			w := &wire{Link: node.Link(), delay: delay,
				held: map[string]*fakenode.Link{}, twice: map[string]bool{},
				sent: map[string][]func(){}}
			setDelays(w.Link, w.delay, w.delay)
			h.wires, h.Nodes = append(h.wires, w), append(h.Nodes, w)
		}
		s.hosts[name] = h
	}
	return s.hosts[name]
}

// Now implements clock.Clock.
func (h *Host) Now() clock.Reading {
	now := clock.System{}.Now()
	now.Wall += time.Duration(h.ahead.Load())
	return now
}

// Reach cuts the host off from all nodes but the named ones.
func (h *Host) Reach(letters string) {
	for _, w := range h.wires {
		w.Faults().Down(false)
		w.Faults().Partition(!strings.Contains(letters, w.Name()[:1]))
	}
}

// connectTo is like Reach, but requests to the other nodes fail at once.
func (h *Host) connectTo(letters string) {
	for _, w := range h.wires {
		w.Faults().Partition(false)
		w.Faults().Down(!strings.Contains(letters, w.Name()[:1]))
	}
}

// Step plays a step of the client, after its previous one. If the words end in "...", Step does
// not wait for it.
func (h *Host) Step(words []string, play func(verb string, args []string)) {
	h.step.Wait()
	time.Sleep(Moment)
	h.step.Go(func() { play(words[0], words[1:]) })
	if !slices.Contains(words, "...") {
		h.step.Wait()
	}
}

// A wire is a connection on which single messages can fail.
type wire struct {
	*fakenode.Link
	delay time.Duration // in each direction

	mu    sync.Mutex                // guards the rest; the keys are the names of scripts
	held  map[string]*fakenode.Link // the slow way that the next such message takes
	twice map[string]bool           // the node runs the next such message twice, as after a retry
	sent  map[string][]func()       // each function delivers a copy of a message
	all   []func()                  // the same, for all scripts
}

// Exec implements redisnode.Node.
func (w *wire) Exec(ctx context.Context, batch *redisnode.Batch) error {
	return w.call(ctx, func(ctx context.Context) error { return w.route(batch).Exec(ctx, batch) })
}

// Describe implements redisnode.Node.
func (w *wire) Describe(ctx context.Context) (info redisinfo.ServerInfo, err error) {
	err = w.call(ctx, func(ctx context.Context) (err error) {
		info, err = w.Link.Describe(ctx)
		return err
	})
	return info, err
}

// call lets a request fail just before the client's own timeout, and on each wire at another
// moment. Otherwise two silent nodes would both fail at 03:00:02.5, and a bubble fires the timers
// of one moment in random order.
func (w *wire) call(ctx context.Context, request func(context.Context) error) error {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-time.Millisecond))
		defer cancel()
	}
	err := ctx.Err()
	if err == nil {
		err = request(ctx)
	}
	if ctx.Err() != nil {
		time.Sleep(w.delay / 10)
	} else if err != nil {
		time.Sleep(2 * w.delay) // a refused connection takes a round trip too
	}
	return err
}

// route keeps a copy of a message, and returns the way that it takes.
func (w *wire) route(batch *redisnode.Batch) *fakenode.Link {
	w.mu.Lock()
	defer w.mu.Unlock()
	link, deliver := w.Link, w.Node().Copy(batch)
	w.all = append(w.all, deliver)
	for _, call := range batch.Calls {
		script := call.Command.Script.Name
		w.sent[script] = append(w.sent[script], deliver)
		link = cmp.Or(w.held[script], link)
		delete(w.held, script)
		if w.twice[script] {
			deliver()
			delete(w.twice, script)
		}
	}
	return link
}

// disturb doubles or delays the next message with a script, or delays its reply. A lost one
// outlasts the scene.
func (w *wire) disturb(script string, how []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Contains(how, "twice") {
		w.twice[script] = true
		return
	}
	link, delay := w.Node().Link(), cmp.Or(Duration(how), 24*time.Hour)+w.delay
	w.held[script] = link
	if slices.Contains(how, "answered") {
		setDelays(link, w.delay, delay)
	} else {
		setDelays(link, delay, w.delay)
	}
}

// deliverCopy delivers the "first" or "last" message with a script, if one was sent.
func (w *wire) deliverCopy(which, script string) {
	w.mu.Lock()
	sent := w.sent[script]
	w.mu.Unlock()
	if len(sent) > 0 && which == "first" {
		sent[0]()
	} else if len(sent) > 0 {
		sent[len(sent)-1]()
	}
}

// deliverCopies delivers all messages that were sent, in their order.
func (w *wire) deliverCopies() {
	w.mu.Lock()
	all := w.all
	w.mu.Unlock()
	for _, deliver := range all {
		deliver()
	}
}

func setDelays(link *fakenode.Link, request, reply time.Duration) {
	link.Faults().DelayRequests(fakenode.Fixed(request))
	link.Faults().DelayReplies(fakenode.Fixed(reply))
}
