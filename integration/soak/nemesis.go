package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/quorumlock/quorumlock/integration"
)

// A fault is one injected fault, with its target and its time.
type fault struct {
	what     string
	nodes    []int  // affected nodes; empty for a replica fault
	replica  int    // affected replica; -1 for a node fault
	process  string // name of the replica's process at the time
	stops    bool   // the process is frozen or killed
	onWays   bool   // the replica's connections to nodes are affected
	from, to time.Time
}

// kills reports whether the fault kills a replica's process.
func (f fault) kills() bool { return f.what == killed }

// erasesData reports whether the affected nodes lose their data.
func (f fault) empties() bool {
	return strings.HasSuffix(f.what, "back empty")
}

const killed = "killed, started anew"

// A target is the kind of thing that a fault affects.
type target int

const (
	ofNodes   target = iota
	ofProcess        // a replica, which does nothing during the fault
	ofWays           // one replica's connections to the nodes
	ofClock          // one replica's clock
)

// A faultType describes how to start and end one kind of fault.
type misfortune struct {
	what   string
	target target
	count  int // number of consecutive nodes affected
	begin  func(s *stage, i int) error
	end    func(s *stage, i int) error
}

type (
	node = integration.Node
	way  = integration.Way
)

// onNodes applies do to count nodes, starting at node i.
func some(count int, do func(*node) error) func(*stage, int) error {
	return func(s *stage, i int) error {
		errs := make([]error, count)
		var doing sync.WaitGroup // concurrently, so that the nodes fail together
		for k := range count {
			doing.Go(func() { errs[k] = do(s.cluster.Nodes[(i+k)%nodes]) })
		}
		doing.Wait()
		return errors.Join(errs...)
	}
}

// onAllProxies applies do to every replica's proxies for count nodes, starting at node i.
func everybodys(count int, do func(*way) error) func(*stage, int) error {
	return func(s *stage, i int) error {
		var errs []error
		for k := range count {
			for _, ways := range s.ways {
				errs = append(errs, do(ways[(i+k)%nodes]))
			}
		}
		return errors.Join(errs...)
	}
}

// onOwnProxies applies do to the first count proxies of replica i.
func own(count int, do func(*way) error) func(*stage, int) error {
	return func(s *stage, i int) error {
		var errs []error
		for _, w := range s.ways[i][:count] {
			errs = append(errs, do(w))
		}
		return errors.Join(errs...)
	}
}

func tell(what os.Signal) func(*stage, int) error {
	return func(s *stage, i int) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.actors[i].cmd.Process.Signal(what)
	}
}

// stepNodeClock steps the clock of node i.
func step(d time.Duration) func(*stage, int) error {
	return some(1, func(n *node) error { return n.StepClock(d) })
}

// skewReplicaClock shifts the clock of replica i by d, relative to its base offset.
func skew(d time.Duration) func(*stage, int) error {
	return func(s *stage, i int) error { return s.setClock(i, d) }
}

func slowDown(w *way) error { return w.Slow(60*time.Millisecond, 30*time.Millisecond) }

// faultTypes are all faults that can be injected. A clock step affects one node and never a
// majority, because ticks rely on the nodes' time.
var misfortunes = []misfortune{
	{"killed, back empty", ofNodes, 2, some(2, (*node).Kill), some(2, (*node).StartEmpty)},
	{"frozen", ofNodes, 2, some(2, (*node).Pause), some(2, (*node).Unpause)},
	{"cut off", ofNodes, 2, everybodys(2, (*way).Cut), everybodys(2, (*way).Heal)},
	{"clock an hour ahead, and back", ofNodes, 1, step(time.Hour), step(-time.Hour)},
	{"clock 3 s behind, and right", ofNodes, 1, step(-3 * time.Second), step(3 * time.Second)},
	{"majority killed, back empty", ofNodes, 3, some(3, (*node).Kill), some(3, (*node).StartEmpty)},
	{"majority frozen", ofNodes, 3, some(3, (*node).Pause), some(3, (*node).Unpause)},
	{"majority cut off", ofNodes, 3, everybodys(3, (*way).Cut), everybodys(3, (*way).Heal)},
	{killed, ofProcess, 0, tell(syscall.SIGKILL), (*stage).startReplica},
	{"frozen", ofProcess, 0, tell(syscall.SIGSTOP), tell(syscall.SIGCONT)},
	{"clock 5 s further ahead, and back", ofClock, 0, skew(5 * time.Second), skew(0)},
	{"clock an hour behind, and right", ofClock, 0, skew(-time.Hour), skew(0)},
	{"cut from three nodes", ofWays, 0, own(3, (*way).Cut), own(3, (*way).Heal)},
	{"loses three nodes' replies", ofWays, 0, own(3, (*way).LoseReplies), own(3, (*way).Heal)},
	{"slow ways", ofWays, 0, own(nodes, slowDown), own(nodes, (*way).Heal)},
}

// injectFaults injects one fault after another until the end, in random order, and prints a line
// for each.
func (s *stage) trouble(ctx context.Context, from, until time.Time) error {
	if err := sleepUntil(ctx, from.Add(3*time.Second)); err != nil {
		return err
	}
	var order []int
	for time.Until(until) > 10*time.Second {
		if len(order) == 0 {
			order = s.dice.Perm(len(misfortunes))
		}
		if err := s.strike(ctx, misfortunes[order[0]], from); err != nil {
			return err
		}
		order = order[1:]
	}
	return sleepUntil(ctx, until)
}

// inject starts one fault, ends it after one to three seconds, and waits for recovery.
func (s *stage) strike(ctx context.Context, m misfortune, from time.Time) error {
	f := fault{what: m.what, replica: -1, stops: m.target == ofProcess, onWays: m.target == ofWays}
	whom := s.dice.IntN(nodes)
	for k := range m.count {
		f.nodes = append(f.nodes, (whom+k)%nodes)
	}
	if m.target != ofNodes {
		whom = s.dice.IntN(replicas)
		s.mu.Lock()
		f.replica, f.process = whom, s.actors[whom].name
		s.mu.Unlock()
	}
	f.from = time.Now()
	if err := m.begin(s, whom); err != nil {
		return err
	}
	lasts := time.Second + time.Duration(s.dice.Int64N(int64(2*time.Second)))
	if err := sleepUntil(ctx, time.Now().Add(lasts)); err != nil {
		return err
	}
	if err := m.end(s, whom); err != nil {
		return err
	}
	f.to = time.Now()
	s.mu.Lock()
	s.faults = append(s.faults, f)
	s.mu.Unlock()
	fmt.Printf("soak: %4.0f s  %s\n", f.from.Sub(from).Seconds(), f)
	// Wait until the effects are over, so that each missed tick belongs to one fault.
	return sleepUntil(ctx, time.Now().Add(recovery+2*time.Second))
}

// String returns, for example, "nodes 2, 3: frozen, 12:00:01.2 to 12:00:03.4".
func (f fault) String() string {
	return fmt.Sprintf("%s: %s, %s to %s", f.whom(), f.what, moment(f.from), moment(f.to))
}

func (f fault) whom() string {
	switch {
	case f.replica >= 0:
		return fmt.Sprintf("replica %d (%s)", f.replica+1, f.process)
	case len(f.nodes) == 1:
		return "node " + numbers(f.nodes)
	}
	return "nodes " + numbers(f.nodes)
}

// nodeList formats node indexes as a list that counts from 1.
func numbers(of []int) string {
	words := make([]string, len(of))
	for i, n := range of {
		words[i] = fmt.Sprint(n + 1)
	}
	return strings.Join(words, ", ")
}

func moment(t time.Time) string { return t.UTC().Format("15:04:05.0") }
