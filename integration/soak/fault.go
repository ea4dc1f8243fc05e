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
	name     string
	nodes    []int  // affected nodes; empty for a replica fault
	replica  int    // affected replica; -1 for a node fault
	process  string // name of the replica's process at the time
	stops    bool   // the process is frozen or killed
	network  bool   // the replica's connections to nodes are affected
	from, to time.Time
}

// kills reports whether the fault kills a replica's process.
func (f fault) kills() bool { return f.name == killed }

// erasesData reports whether the affected nodes lose their data.
func (f fault) erasesData() bool {
	return strings.HasSuffix(f.name, "restarted empty")
}

const killed = "killed, restarted"

// A target is the kind of thing that a fault affects.
type target int

const (
	targetNodes   target = iota
	targetProcess        // a replica, which does nothing during the fault
	targetNetwork        // one replica's connections to the nodes
	targetClock          // one replica's clock
)

// A faultType describes how to start and end one kind of fault.
type faultType struct {
	name   string
	target target
	count  int // number of consecutive nodes affected
	begin  func(env *environment, i int) error
	end    func(env *environment, i int) error
}

type (
	node  = integration.Node
	proxy = integration.Proxy
)

// onNodes applies do to count nodes, starting at node i.
func onNodes(count int, do func(*node) error) func(*environment, int) error {
	return func(env *environment, i int) error {
		errs := make([]error, count)
		var wg sync.WaitGroup // concurrently, so that the nodes fail together
		for k := range count {
			wg.Go(func() { errs[k] = do(env.cluster.Nodes[(i+k)%nodes]) })
		}
		wg.Wait()
		return errors.Join(errs...)
	}
}

// onAllProxies applies do to every replica's proxies for count nodes, starting at node i.
func onAllProxies(count int, do func(*proxy) error) func(*environment, int) error {
	return func(env *environment, i int) error {
		var errs []error
		for k := range count {
			for _, proxies := range env.proxies {
				errs = append(errs, do(proxies[(i+k)%nodes]))
			}
		}
		return errors.Join(errs...)
	}
}

// onOwnProxies applies do to the first count proxies of replica i.
func onOwnProxies(count int, do func(*proxy) error) func(*environment, int) error {
	return func(env *environment, i int) error {
		var errs []error
		for _, p := range env.proxies[i][:count] {
			errs = append(errs, do(p))
		}
		return errors.Join(errs...)
	}
}

func sendSignal(sig os.Signal) func(*environment, int) error {
	return func(env *environment, i int) error { return env.processes[i].Signal(sig) }
}

// stepNodeClock steps the clock of node i.
func stepNodeClock(d time.Duration) func(*environment, int) error {
	return onNodes(1, func(n *node) error { return n.StepClock(d) })
}

// skewReplicaClock shifts the clock of replica i by d, relative to its base offset.
func skewReplicaClock(d time.Duration) func(*environment, int) error {
	return func(env *environment, i int) error { return env.setClock(i, d) }
}

func slowDown(p *proxy) error { return p.Slow(60*time.Millisecond, 30*time.Millisecond) }

// faultTypes are all faults that can be injected. A clock step affects one node and never a
// majority, because ticks rely on the nodes' time.
var faultTypes = []faultType{
	{"killed, restarted empty", targetNodes, 2,
		onNodes(2, (*node).Kill), onNodes(2, (*node).StartEmpty)},
	{"frozen", targetNodes, 2,
		onNodes(2, (*node).Pause), onNodes(2, (*node).Unpause)},
	{"cut off", targetNodes, 2,
		onAllProxies(2, (*proxy).Cut), onAllProxies(2, (*proxy).Heal)},
	{"clock an hour ahead, then corrected", targetNodes, 1,
		stepNodeClock(time.Hour), stepNodeClock(-time.Hour)},
	{"clock 3 s behind, then corrected", targetNodes, 1,
		stepNodeClock(-3 * time.Second), stepNodeClock(3 * time.Second)},
	{"majority killed, restarted empty", targetNodes, 3,
		onNodes(3, (*node).Kill), onNodes(3, (*node).StartEmpty)},
	{"majority frozen", targetNodes, 3,
		onNodes(3, (*node).Pause), onNodes(3, (*node).Unpause)},
	{"majority cut off", targetNodes, 3,
		onAllProxies(3, (*proxy).Cut), onAllProxies(3, (*proxy).Heal)},
	{killed, targetProcess, 0,
		sendSignal(syscall.SIGKILL), (*environment).startReplica},
	{"frozen", targetProcess, 0,
		sendSignal(syscall.SIGSTOP), sendSignal(syscall.SIGCONT)},
	{"clock 5 s further ahead, then corrected", targetClock, 0,
		skewReplicaClock(5 * time.Second), skewReplicaClock(0)},
	{"clock an hour behind, then corrected", targetClock, 0,
		skewReplicaClock(-time.Hour), skewReplicaClock(0)},
	{"cut off from three nodes", targetNetwork, 0,
		onOwnProxies(3, (*proxy).Cut), onOwnProxies(3, (*proxy).Heal)},
	{"loses three nodes' replies", targetNetwork, 0,
		onOwnProxies(3, (*proxy).LoseReplies), onOwnProxies(3, (*proxy).Heal)},
	{"slow network", targetNetwork, 0,
		onOwnProxies(nodes, slowDown), onOwnProxies(nodes, (*proxy).Heal)},
}

// injectFaults injects one fault after another until the end, in random order, and prints a line
// for each.
func (env *environment) injectFaults(ctx context.Context, from, until time.Time) error {
	if err := sleepUntil(ctx, from.Add(3*time.Second)); err != nil {
		return err
	}
	var order []int
	for time.Until(until) > 10*time.Second {
		if len(order) == 0 {
			order = env.random.Perm(len(faultTypes))
		}
		if err := env.inject(ctx, faultTypes[order[0]], from); err != nil {
			return err
		}
		order = order[1:]
	}
	return sleepUntil(ctx, until)
}

// inject starts one fault, ends it after one to three seconds, and waits for recovery.
func (env *environment) inject(ctx context.Context, ft faultType, from time.Time) error {
	f := fault{name: ft.name, replica: -1, stops: ft.target == targetProcess,
		network: ft.target == targetNetwork}
	index := env.random.IntN(nodes)
	for k := range ft.count {
		f.nodes = append(f.nodes, (index+k)%nodes)
	}
	if ft.target != targetNodes {
		index = env.random.IntN(replicas)
		f.replica, f.process = index, env.processes[index].Name
	}
	f.from = time.Now()
	if err := ft.begin(env, index); err != nil {
		return err
	}
	duration := time.Second + time.Duration(env.random.Int64N(int64(2*time.Second)))
	if err := sleepUntil(ctx, time.Now().Add(duration)); err != nil {
		return err
	}
	if err := ft.end(env, index); err != nil {
		return err
	}
	f.to = time.Now()
	env.mu.Lock()
	env.faults = append(env.faults, f)
	env.mu.Unlock()
	fmt.Printf("soak: %4.0f s  %s\n", f.from.Sub(from).Seconds(), f)
	// Wait until the effects are over, so that each missed tick belongs to one fault.
	return sleepUntil(ctx, time.Now().Add(recovery+2*time.Second))
}

// String returns, for example, "nodes 2, 3: frozen, 12:00:01.2 to 12:00:03.4".
func (f fault) String() string {
	return fmt.Sprintf("%s: %s, %s to %s", f.subject(), f.name, preciseTime(f.from),
		preciseTime(f.to))
}

func (f fault) subject() string {
	switch {
	case f.replica >= 0:
		return fmt.Sprintf("replica %d (%s)", f.replica+1, f.process)
	case len(f.nodes) == 1:
		return "node " + nodeList(f.nodes)
	}
	return "nodes " + nodeList(f.nodes)
}

// nodeList formats node indexes as a list that counts from 1.
func nodeList(indexes []int) string {
	items := make([]string, len(indexes))
	for i, n := range indexes {
		items[i] = fmt.Sprint(n + 1)
	}
	return strings.Join(items, ", ")
}

func preciseTime(t time.Time) string { return t.UTC().Format("15:04:05.0") }
