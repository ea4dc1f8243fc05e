// Command ticks measures what a tick costs: the time from its instant to the start of its run, and
// what the nodes are sent for it. The replicas, all in this process, have the same jobs, which run
// every second. A replica that is alone shows the floor. First comes what an idle process costs.
//
//	go run ./schedule/internal/ticks [-for 30s] [-takes 0s] [-jobs 1] [-replicas 3] [-nodes 5]
//
// The nodes do the counting, so the steady contact and the looks for missed ticks are included. A
// command is a call of a script. A message is what a node reads from a connection at once.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"text/tabwriter"
	"time"
)

// settings are what the flags say.
type settings struct {
	span, takes           time.Duration
	jobs, replicas, nodes int
}

// far is the delay that is added to each round trip in half of the rows.
const far = 5 * time.Millisecond

func main() {
	var s settings
	flag.DurationVar(&s.span, "for", 30*time.Second, "how long each of the six rows is measured")
	flag.DurationVar(&s.takes, "takes", 0, "how long a run takes; one that ends at once frees its two locks in one command")
	flag.IntVar(&s.jobs, "jobs", 1, "jobs that are due at the same instant")
	flag.IntVar(&s.replicas, "replicas", 3, "replicas")
	flag.IntVar(&s.nodes, "nodes", 5, "nodes")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "ticks: %q: there are only flags, see -h\n", flag.Args())
		os.Exit(2)
	}
	if s.span < time.Second || min(s.jobs, s.replicas, s.nodes) < 1 {
		fmt.Fprintln(os.Stderr, "ticks: -for has to be at least 1s; -jobs, -replicas and -nodes at least 1")
		os.Exit(2)
	}
	if s.takes < 0 || s.takes >= time.Second/2 {
		fmt.Fprintln(os.Stderr, "ticks: -takes has to be from 0s to below 500ms")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, s, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "ticks:", cmp.Or(context.Cause(ctx), err))
		os.Exit(1)
	}
}

func run(ctx context.Context, s settings, out io.Writer) (err error) {
	s.span = s.span.Truncate(time.Second)
	nodes, err := startNodes(ctx, s.nodes)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, nodes.close()) }()
	fmt.Fprintf(out, "%v on loopback; jobs every second: %d; six rows of %v each\n\n", nodes, s.jobs, s.span)
	if err := reportIdle(ctx, nodes, s, out); err != nil { // first, or it pays for the garbage of the others
		return err
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "replicas\tadded delay\tticks\tp50\tp99\tp50 in round trips\tcommands a tick\tmessages a tick")
	for _, delay := range []time.Duration{0, far} {
		for _, replicas := range []int{s.replicas, 1} {
			r, err := measureTicks(ctx, nodes, s, replicas, delay)
			if err != nil {
				return err
			}
			trips, ticks := "-", float64(len(r.late))
			if delay > 0 {
				trips = fmt.Sprintf("%.2f of %v", float64(r.part(50))/float64(r.trip), r.trip)
			}
			fmt.Fprintf(table, "%d\t%v\t%.0f\t%v\t%v\t%s\t%.1f\t%.1f\n", replicas, delay, ticks, r.part(50),
				r.part(99), trips, r.commands/ticks, r.messages/ticks)
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out, "targets for 3 replicas and 5 nodes: p50 3ms, p99 8ms; with delay 3.5 round trips; 40 commands")
	return nil
}

func reportIdle(ctx context.Context, nodes *nodes, s settings, out io.Writer) error {
	idle, err := measureIdle(ctx, nodes, s.span)
	if err != nil {
		return err
	}
	floor, err := measurePings(ctx, nodes, s.span, idle.messages/float64(s.nodes))
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "one held lock and an idle scheduler: %.2f messages a second and node (target 1),"+
		" %.3f %% of a core (target 0.1; as many bare PINGs: %.3f)\n\n",
		idle.messages/s.span.Seconds()/float64(s.nodes), 100*idle.used.Seconds()/s.span.Seconds(),
		100*floor.used.Seconds()/s.span.Seconds())
	return nil
}
