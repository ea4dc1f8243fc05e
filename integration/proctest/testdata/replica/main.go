// Command replica runs some jobs, and writes a JSON line when it is ready and when a run starts or
// ends. It shuts down when its standard input is closed. It must also compile with the last
// release of the library.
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
	_ "time/tzdata"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

var (
	name    = flag.String("name", "", "name of the replica")
	crontab = flag.String("crontab", "* * * * * *", "crontab with seconds; # is 3 x the job's number")
	jobs    = flag.Int("jobs", 1, "number of jobs")
	takes   = flag.Duration("takes", 0, "duration of each run")
	ttl     = flag.Duration("ttl", 0, "TTL of the client's locks")
	rows    = flag.Int("rows", 0, "number of rows, each with a zone and a spread")
	mixed   = flag.Bool("mixed", false, "jobs 0 to 3 have no option, catch-up, attempts, and both")
	plain   = flag.Bool("plain", false, "jobs have no options, and each report is an event too")
)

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

// options returns the options of job i.
func options(i int) []schedule.JobOption {
	catchUp, attempts := schedule.WithCatchUp(100, time.Hour), schedule.WithAttempts(3)
	switch {
	case *plain:
		return nil
	case *mixed:
		return [][]schedule.JobOption{nil, {catchUp}, {attempts}, {catchUp, attempts}}[i%4]
	}
	return []schedule.JobOption{attempts}
}

func schedulerOptions() []schedule.Option {
	switch {
	case *plain:
		return []schedule.Option{
			schedule.WithObserver(&schedule.Observer{Missed: onMissed, Skipped: onSkipped})}
	case *rows > 0:
		return []schedule.Option{schedule.WithSource(readRows, 20*time.Second)}
	}
	return nil
}

func readRows(context.Context, ...string) (all []schedule.Job, err error) {
	zone, err := time.LoadLocation("America/New_York")
	for i := range *rows {
		all = append(all, schedule.Job{Name: fmt.Sprint("row-", i), Run: run,
			When: gocron.CronJob("*/5 * * * * *", true),
			Options: []schedule.JobOption{schedule.WithZone(zone), schedule.WithSpread(5 * time.Second),
				schedule.WithCatchUp(10, time.Hour)}})
	}
	return all, err
}

// onMissed writes one event for each tick of a report.
func onMissed(e schedule.TickEvent) {
	for range 1 + e.Earlier {
		write("reported", e.Tick, time.Now())
	}
}

func onSkipped(e schedule.TickEvent) {
	if errors.Is(e.Err, schedule.ErrTickOverlap) {
		write("skipped", e.Tick, time.Now())
	}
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
