// Command replica runs some jobs, and writes a JSON line when it is ready and when a run starts or
// ends. It shuts down when its standard input is closed. This file must also compile with each
// released version of the library.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

var (
	name    = flag.String("name", "", "name of the replica")
	crontab = flag.String("crontab", "* * * * * *", "crontab with seconds; # is 3 x the job's number")
	jobs    = flag.Int("jobs", 1, "number of jobs")
	takes   = flag.Duration("takes", 0, "duration of each run")
	fail    = flag.Bool("fail", false, "each run returns an error")
	ttl     = flag.Duration("ttl", 0, "TTL of the client's locks")
)

// options returns the options of job i. options.go replaces it.
var options = func(i int) []schedule.JobOption { return nil }

// schedulerOptions returns the options of the scheduler. rows.go replaces it.
var schedulerOptions = func() []schedule.Option { return nil }

func main() {
	flag.Parse()
	client, err := redlock.New(redlock.Config{Addrs: flag.Args(), Identity: *name, TTL: *ttl,
		NodeTimeout: *ttl / 4}) // the maximum, because the machine may be busy
	check(err)
	s, err := schedule.New(client, schedulerOptions()...)
	check(err)
	for i := range *jobs {
		when := gocron.CronJob(strings.ReplaceAll(*crontab, "#", fmt.Sprint(3*i)), true)
		_, err := s.Add(fmt.Sprint("job-", i), when, run, options(i)...)
		check(err)
	}
	s.Start()
	write("ready", schedule.Tick{}, time.Now())
	_, _ = io.Copy(io.Discard, os.Stdin)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	check(s.Shutdown(ctx))
	check(client.Close())
}

// run works in small steps. Its "ended" event has the last time at which the context was known to
// be valid.
func run(ctx context.Context, tick schedule.Tick) error {
	began := time.Now()
	write("began", tick, began)
	worked := began
	for now := began; ctx.Err() == nil && now.Sub(began) < *takes; now = time.Now() {
		worked = now
		time.Sleep(20 * time.Millisecond)
	}
	write("ended", tick, worked)
	if *fail {
		return errors.New("no route")
	}
	return context.Cause(ctx)
}

func write(kind string, tick schedule.Tick, when time.Time) {
	check(json.NewEncoder(os.Stdout).Encode(
		map[string]any{"Kind": kind, "Replica": *name, "Tick": tick, "When": when}))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
