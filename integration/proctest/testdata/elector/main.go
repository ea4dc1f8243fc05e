// Command elector is like ../replica, but plain gocron with one crontab and an Elector with its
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
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

var (
	name   = flag.String("name", "", "name of the replica")
	period = flag.Duration("period", time.Minute, "period of the job; must divide a minute")
	ttl    = flag.Duration("ttl", 0, "TTL of the client's locks")
)

func main() {
	flag.Parse()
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
	s, err := gocron.NewScheduler(gocron.WithDistributedElector(elector),
		gocron.WithLocation(time.UTC))
	check(err)
	_, err = s.NewJob(gocron.CronJob(fmt.Sprintf("*/%.0f * * * * *", period.Seconds()), true),
		gocron.NewTask(run))
	check(err)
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

// run counts for the latest tick, because gocron does not tell a task its own.
func run() {
	const early = time.Second // by the wall clock, a timer can fire a little early
	write("began", schedule.Tick{Job: "crontab", At: time.Now().Add(early).Truncate(*period)})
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
