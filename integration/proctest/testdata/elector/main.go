// Command elector is like ../replica, but plain gocron with crontabs and an Elector with its
// defaults. SIGTERM or the end of its input stops it. It must also compile with the last release.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

var (
	name   = flag.String("name", "", "name of the replica")
	jobs   = flag.Int("jobs", 1, "number of jobs")
	period = flag.Duration("period", time.Minute, "period of the jobs; must divide a minute")
	procs  = flag.Int("procs", 0, "GOMAXPROCS; 0 leaves the default")
	ttl    = flag.Duration("ttl", 0, "TTL of the client's locks")
)

func main() {
	flag.Parse()
	runtime.GOMAXPROCS(*procs)
	client, err := redlock.New(redlock.Config{Addrs: flag.Args(), Identity: *name, TTL: *ttl,
		NodeTimeout: *ttl / 4}) // the maximum, because the machine may be busy
	check(err)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	elector, err := schedule.NewElector(client, "cron", schedule.WithOnChange(func(leading bool) {
		if leading {
			write("elected", schedule.Tick{})
		}
	}))
	check(err)
	s, err := gocron.NewScheduler(gocron.WithDistributedElector(&counter{Elector: elector}),
		gocron.WithLocation(time.UTC))
	check(err)
	for i := range *jobs {
		_, err = s.NewJob(gocron.CronJob(fmt.Sprintf("*/%.0f * * * * *", period.Seconds()), true),
			gocron.NewTask(run, fmt.Sprint("job-", i)))
		check(err)
	}
	s.Start()
	write("ready", schedule.Tick{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	<-ctx.Done()
	check(s.Shutdown())
	check(elector.Close())
	check(client.Close())
}

// A counter writes the event "asked" when gocron has asked for all jobs of a tick.
type counter struct {
	gocron.Elector

	mu    sync.Mutex // guards the fields below
	tick  time.Time
	calls int
}

func (c *counter) IsLeader(ctx context.Context) error {
	c.count()
	return c.Elector.IsLeader(ctx)
}

func (c *counter) count() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if tick := latestTick(); !tick.Equal(c.tick) {
		c.tick = tick
		c.calls = 0
	}
	c.calls++
	if c.calls == *jobs {
		write("asked", schedule.Tick{At: c.tick})
	}
}

func run(job string) { write("began", schedule.Tick{Job: job, At: latestTick()}) }

// latestTick stands in for the tick of a call or a run, which gocron does not pass on.
func latestTick() time.Time {
	const early = time.Second // by the wall clock, a timer can fire a little early
	return time.Now().Add(early).Truncate(*period)
}

func write(kind string, tick schedule.Tick) {
	check(json.NewEncoder(os.Stdout).Encode(
		map[string]any{"Kind": kind, "Replica": *name, "Tick": tick, "When": time.Now()}))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
