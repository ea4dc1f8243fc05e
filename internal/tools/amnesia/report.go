package main

import (
	"fmt"
	"io"
	"time"
)

// report prints the results and returns the number of violations.
func report(out io.Writer, s settings, clusters []*cluster, took time.Duration) int {
	line := func(what, format string, args ...any) {
		fmt.Fprintf(out, "%-32s %s\n", what, fmt.Sprintf(format, args...))
	}
	var all counts
	var episodes [nodes + 1]int
	total := 0
	for _, c := range clusters {
		all.add(c.checker.sum())
		for i, n := range c.episodes {
			episodes[i] += n
			total += n
		}
	}
	line("set-up", "%d x %d redis-server processes without persistence, %d clients and %d names each,"+
		" TTL %v, guard %v, seed %d", len(clusters), nodes, s.clients, s.names, s.ttl, s.guard, s.seed)
	line("episodes", "%d in %v", total, took.Round(time.Second))
	for _, count := range restarted {
		line(fmt.Sprintf("  with %d nodes restarted empty", count), "%d", episodes[count])
	}
	line("locks won", "%d", all.won)
	line("locks lost", "%d, and %d more before their first use", all.lost, all.lostBeforeUse)
	line("attempts without a quorum", "%d", all.noQuorum)
	line("tokens that did not grow", "%d", all.badTokens)
	line("double holds", "%d", all.doubleHolds)
	for i, c := range clusters {
		for _, violation := range c.checker.violations {
			line(fmt.Sprintf("  cluster %d", i), "%s", violation)
		}
	}
	return all.doubleHolds + all.badTokens
}
