// Command dataloss checks that locks stay exclusive when real redis-server processes lose their
// data. Several clients compete for a few names and hold them. At a random time, 1, 2, 3 or all 5
// nodes are killed and restarted empty. Each such event is an episode. A checker verifies that no
// name ever has two valid holders and that fencing tokens increase. It runs in the same process as
// the clients, so all share one clock.
//
//	go run ./internal/tools/dataloss -count 1000
//	go run ./internal/tools/dataloss -guard=false -expect-violation
//
// The exit status is 1 if a name had two holders or a token did not increase. With
// -expect-violation, the run ends at the first violation, and the status is 1 if there was none.
// Running that without the restart guard shows that the checker detects two holders.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"time"
)

// settings holds the values of the flags.
type settings struct {
	count    int
	guard    bool
	expect   bool
	seed     uint64
	clusters int
	clients  int
	names    int
	ttl      time.Duration
}

// defaults returns the default values of the flags.
func defaults() settings {
	return settings{count: 1000, guard: true, seed: uint64(time.Now().UnixNano()), clusters: 2,
		clients: 4, names: 2, ttl: 400 * time.Millisecond}
}

func main() {
	s := defaults()
	flag.IntVar(&s.count, "count", s.count, "number of episodes")
	flag.BoolVar(&s.guard, "guard", s.guard,
		"enable the restart guard; without it, expect two holders")
	flag.BoolVar(&s.expect, "expect-violation", s.expect,
		"stop at the first violation; the exit status is 1 if there is none")
	flag.Uint64Var(&s.seed, "seed", s.seed,
		"seed for all random choices; it does not reproduce the machine's timing")
	flag.IntVar(&s.clusters, "clusters", s.clusters, "number of parallel five-node clusters")
	flag.IntVar(&s.clients, "clients", s.clients, "number of clients per cluster")
	flag.IntVar(&s.names, "names", s.names, "number of lock names per cluster")
	flag.DurationVar(&s.ttl, "ttl", s.ttl, "TTL and MaxTTL of the locks")
	flag.Parse()

	ok, err := run(context.Background(), s, os.Stdout, os.Stderr)
	if err != nil {
		fmt.Fprintln(os.Stderr, "dataloss:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}
