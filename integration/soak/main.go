// Command soak checks the scheduling guarantees under random faults.
//
// Three replicas run two jobs every second, and one of the jobs catches up on missed ticks. Each
// replica is a process that uses only the public API and has its own wall clock. The five nodes run
// in containers. A fault injector kills, freezes and partitions nodes and replicas, erases nodes'
// data, slows the network and steps clocks.
//
// At the end, the checker goes through every tick that was due. It prints which ticks did not run,
// the reason that a replica recorded, and the fault at that time. It also draws every run and fault
// on a timeline. The exit status is 1 if a tick:
//
//   - ran twice
//   - did not run, and the records show no accepted reason
//   - did not run, and no replica reported that
//
// Build the command with soak/build, which patches the standard library so that a process can shift
// its wall clock.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	_ "github.com/quorumlock/quorumlock/internal/testing/quiet" // disables the go-redis log
)

// minDuration leaves time for one fault before the fault-free period at the end.
const minDuration = 20 * time.Second

func main() {
	if len(os.Args) > 1 && os.Args[1] == replicaMode {
		os.Exit(replicaMain(os.Args[2:]))
	}
	duration := flag.Duration("for", 2*time.Minute, "duration of the test")
	seed := flag.Uint64("seed", 0, "seed for the faults; 0 picks one at random")
	svg := flag.String("svg", "soak.svg", "file for the timeline")
	flag.Parse()
	if *duration < minDuration {
		fmt.Fprintf(os.Stderr, "soak: -for %v: must be at least %v\n", *duration, minDuration)
		os.Exit(2)
	}
	if *seed == 0 {
		*seed = rand.Uint64() >> 1
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := soak(ctx, *duration, *seed, *svg)
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(os.Stderr, "soak: interrupted")
		os.Exit(130)
	case err != nil:
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// soak runs the test, prints the results and draws the timeline. It also returns an error if a
// guarantee was broken.
func soak(ctx context.Context, duration time.Duration, seed uint64, svg string) error {
	// Fail early if this binary cannot shift its clock.
	if err := errors.Join(setClock(time.Nanosecond), setClock(0)); err != nil {
		return err
	}
	fmt.Printf("soak: %v, seed %d\n", duration, seed)
	env, err := newEnvironment(ctx, seed)
	if err != nil {
		return err
	}
	defer env.close()
	if err := env.startReplicas(ctx); err != nil {
		return err
	}
	// Start on a whole second, so that it is clear which ticks are due.
	from := time.Now().Add(2 * time.Second).Truncate(interval)
	until := from.Add(duration)
	monitorCtx, stop := context.WithCancel(ctx)
	go env.printProgress(monitorCtx, from, until)
	watched := make(chan struct{})
	go func() {
		env.watchForStalls(monitorCtx)
		close(watched)
	}()
	err = env.injectFaults(ctx, from, until)
	if err == nil {
		err = env.settle(ctx, from, until)
	}
	stop()
	if err != nil {
		return err
	}
	<-watched
	err = cmp.Or(env.stopReplicas(), env.group.Err())
	return errors.Join(err, env.report(from, until, seed, svg), env.close())
}

// settle gives the replicas time to catch up and to report missed ticks. It returns as soon as
// every tick is accounted for.
func (env *environment) settle(ctx context.Context, from, until time.Time) error {
	for open := true; open && time.Since(until) < 2*reportWindow; {
		if err := sleepUntil(ctx, time.Now().Add(2*time.Second)); err != nil {
			return err
		}
		open = slices.ContainsFunc(env.results(from, until), func(res jobResult) bool {
			return len(res.violations)+len(res.unreported) > 0
		})
	}
	return nil
}

func (env *environment) results(from, until time.Time) []jobResult {
	env.mu.Lock()
	defer env.mu.Unlock()
	return checkJobs(from, until, env.group.Events(nil), env.faults, env.stalls)
}

// report prints the results and draws the timeline. The replicas must have exited.
func (env *environment) report(from, until time.Time, seed uint64, svg string) error {
	results, violations := env.results(from, until), 0
	for _, res := range results {
		res.print(os.Stdout, env.faults)
		violations += len(res.violations)
	}
	err := os.WriteFile(svg, timeline(from, until, env.faults, results...), 0o644)
	if err == nil {
		fmt.Printf("soak: wrote the timeline to %s\n", svg)
	}
	if violations > 0 {
		err = errors.Join(err, fmt.Errorf("soak: %d violations; seed %d", violations, seed))
	}
	return err
}

// printProgress prints a line every ten seconds until ctx ends.
func (env *environment) printProgress(ctx context.Context, from, until time.Time) {
	const period = 10 * time.Second
	for at := from.Add(period); !at.After(until); at = at.Add(period) {
		if sleepUntil(ctx, at) != nil {
			return
		}
		runs, last := 0, "no replica"
		env.mu.Lock()
		for _, r := range env.group.Events(nil) {
			if r.Kind == kindRun && !time.UnixMilli(r.At).Before(from) {
				runs, last = runs+1, r.Replica
			}
		}
		faults := len(env.faults)
		env.mu.Unlock()
		fmt.Printf("soak: %4.0f of %.0f s  %d ticks run, the last by %s; %d faults\n",
			at.Sub(from).Seconds(), until.Sub(from).Seconds(), runs, last, faults)
	}
}

func sleepUntil(ctx context.Context, at time.Time) error {
	sleep.Until(ctx, at)
	return ctx.Err()
}
