// Command bind is ../gocron before its upgrade: it passes a Locker to gocron's own scheduler, and
// calls Bind. It compiles only with v0.17.0.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

var (
	name   = flag.String("name", "", "name of the replica")
	period = flag.Duration("period", time.Minute, "period of the jobs; must divide a minute")
	takes  = flag.Duration("takes", 0, "duration of each run")
	ttl    = flag.Duration("ttl", 0, "TTL of the client's locks")
)

var client *redlock.Client

func main() {
	flag.Parse()
	client = must(redlock.New(redlock.Config{Addrs: flag.Args(), Identity: *name, TTL: *ttl,
		NodeTimeout: *ttl / 4})) // the maximum, because the machine may be busy
	locker := must(schedule.NewLocker(client))
	s := must(gocron.NewScheduler(gocron.WithDistributedLocker(locker),
		gocron.WithLocation(time.UTC)))
	must(s.NewJob(gocron.CronJob(fmt.Sprintf("*/%.0f * * * * *", period.Seconds()), true),
		gocron.NewTask(run, "crontab"), gocron.WithName("crontab")))
	must(s.NewJob(gocron.DurationJob(*period), gocron.NewTask(run, "interval"),
		gocron.WithName("interval")))
	must(s.NewJob(gocron.DurationJob(*period), gocron.NewTask(unnamed)))
	check(locker.Bind(s))
	s.Start()
	write("ready", schedule.Tick{})
	must(io.Copy(io.Discard, os.Stdin))
	check(s.Shutdown())
	check(client.Close())
}

func unnamed() { run("main.unnamed") }

func run(job string) {
	tick := runningTick(job)
	write("began", tick)
	time.Sleep(*takes)
	write("ended", tick)
}

// runningTick asks the nodes for the tick of this replica's run, which Bind does not pass to a task.
func runningTick(job string) schedule.Tick {
	isOurs := func(r schedule.TickRecord) bool { return r.Replica == *name }
	var history schedule.History
	for range 10 { // on a busy machine, a read can time out
		history, _ = schedule.ReadHistory(context.Background(), client, job)
		if i := slices.IndexFunc(history.Ticks, isOurs); i >= 0 {
			return history.Ticks[i].Tick
		}
	}
	log.Fatalf("the history of %s lacks the run: %v", job, history.Ticks)
	return schedule.Tick{}
}

func write(kind string, tick schedule.Tick) {
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"Kind": kind, "Replica": *name,
		"When": time.Now(), "Tick": tick}))
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
