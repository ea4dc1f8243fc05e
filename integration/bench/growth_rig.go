package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/cpu"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

const (
	growthNodes = 3
	afterStep   = 200 * time.Millisecond // for the slower nodes, and for replicas to react
)

// A growthRig is one scene at one size.
type growthRig struct {
	ctx    context.Context
	n      int
	nodes  redisproc.Nodes
	client *redlock.Client
	stops  []func() error

	scheduler *schedule.Scheduler // if the scene sets one up

	statements atomic.Int64  // of SQL
	childCPU   time.Duration // of the commands that have ended
}

func (g *growthRig) start(r *run) (err error) {
	if g.nodes, err = r.startNodes(g.ctx, growthNodes); err != nil {
		return err
	}
	g.atEnd(g.nodes.Close)
	g.client, err = g.newClient(redlock.Config{})
	return err
}

func (g *growthRig) atEnd(stop func() error) { g.stops = append(g.stops, stop) }

func (g *growthRig) close() (err error) {
	for _, stop := range slices.Backward(g.stops) {
		err = errors.Join(err, stop())
	}
	return err
}

// newClient returns a client that has taken a lock. Its NodeTimeout suits a busy machine.
func (g *growthRig) newClient(cfg redlock.Config) (*redlock.Client, error) {
	cfg.Addrs = g.nodes.Addrs()
	cfg.NodeTimeout = time.Second
	cfg.Logger = slog.New(slog.DiscardHandler)
	client, err := redlock.New(cfg)
	if err != nil {
		return nil, err
	}
	g.atEnd(client.Close)
	return client, client.Do(g.ctx, "first", noWork)
}

func noWork(context.Context, *redlock.Lock) error { return nil }

// names returns n names of locks or jobs.
func (g *growthRig) names() []string {
	names := make([]string, g.n)
	for i := range names {
		names[i] = fmt.Sprintf("customer-%05d", i)
	}
	return names
}

// forEach calls do for each name, on the given number of goroutines.
func (g *growthRig) forEach(workers int, do func(name string) error) error {
	names, errs := g.names(), make([]error, workers)
	var all sync.WaitGroup
	for worker := range workers {
		all.Go(func() {
			for i := worker; i < len(names) && errs[worker] == nil; i += workers {
				errs[worker] = do(names[i])
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// await polls the first node until it gives the wanted reply to a command.
func (g *growthRig) await(want any, command ...any) error {
	for range 600 {
		reply, err := g.nodes[0].Do(g.ctx, command...)
		if err != nil || fmt.Sprint(reply) == fmt.Sprint(want) {
			return err
		}
		sleep.For(g.ctx, 100*time.Millisecond)
	}
	return fmt.Errorf("%v did not return %v within a minute", command, want)
}

// awaitQuiet waits until the replicas have done the work that follows their start.
func (g *growthRig) awaitQuiet() error {
	const window, fewCommands = 3 * time.Second, 200
	for range 20 {
		c, err := g.costOf(func(*growthRig) error { sleep.For(g.ctx, window); return nil })
		if err != nil || c.commands < fewCommands {
			return err
		}
	}
	return errors.New("the replicas are still busy after a minute")
}

// A cost is what a step has used. The CPU times are in seconds.
type cost struct{ commands, bytes, redisCPU, goCPU float64 }

var (
	allCommands = regexp.MustCompile(`total_commands_processed:(\d+)`)
	serverCPU   = regexp.MustCompile(`used_cpu_(?:sys|user):([\d.]+)`)
)

// costOf calls do, and returns what the nodes and this process have used.
func (g *growthRig) costOf(do func(*growthRig) error) (cost, error) {
	runtime.GC() // of the previous step
	before, err := g.used()
	if err := errors.Join(err, resetCommandStats(g.ctx, g.nodes)); err != nil {
		return cost{}, err
	}
	g.statements.Store(0)
	if err := do(g); err != nil {
		return cost{}, err
	}
	sleep.For(g.ctx, afterStep)
	after, err := g.used()
	after.redisCPU -= before.redisCPU
	after.goCPU -= before.goCPU
	return after, err
}

// used returns the counts since their reset, and the CPU times since the start.
func (g *growthRig) used() (cost, error) {
	c := cost{commands: float64(g.statements.Load()), goCPU: (cpu.Used() + g.childCPU).Seconds()}
	for _, node := range g.nodes {
		reply, err := node.Do(g.ctx, "INFO")
		if err != nil {
			return c, err
		}
		info := fmt.Sprint(reply)
		c.commands += sumField(allCommands, info) - 1 // without the reset
		c.bytes += sumField(inputBytes, info) + sumField(outputBytes, info)
		c.redisCPU += sumField(serverCPU, info)
	}
	return c, nil
}
