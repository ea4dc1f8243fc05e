// Command electorreplica is one replica of a service on plain gocron and an Elector. Its arguments
// are the nodes. SIGHUP makes it resign, and the end of its input stops it. It must also compile
// with the last release.
//
// gocron does not tell a task its tick. So each tick of a minute has its own crontab, and a task
// knows its tick even if it starts late.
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
	prefix = flag.String("prefix", "", "Config.Prefix")
	period = flag.Duration("period", time.Minute, "time between two ticks; must divide a minute")
	guard  = flag.Duration("guard", schedule.DefaultGuard, "WithGuard")
	stage  = flag.String("stage", "", `"before" or "during" the move from another elector`)
)

// nodeTimeout is the maximum, because the machine may be busy.
const nodeTimeout = redlock.DefaultTTL / 4

func main() {
	flag.Parse()
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	switch *stage {
	case "before":
		check(serveOnOldElector(ctx))
	case "during":
		serveUnderOldKey(ctx)
	default:
		check(serve(ctx))
	}
}

// serve takes part in the election, and runs gocron until ctx ends.
func serve(ctx context.Context) error {
	client := must(redlock.New(redlock.Config{Addrs: flag.Args(), Prefix: *prefix, Identity: *name,
		NodeTimeout: nodeTimeout}))
	defer client.Close()
	elector := must(schedule.NewElector(client, "cron", schedule.WithGuard(*guard),
		schedule.WithOnChange(writeChange)))
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	scheduler := startGocron(elector)
	for {
		select {
		case <-hangups:
			check(elector.Resign(ctx))
		case <-ctx.Done():
			check(scheduler.Shutdown())
			return elector.Close()
		}
	}
}

// offsetKey is the key under which a job's context has the job's time within the minute.
type offsetKey struct{}

func startGocron(elector gocron.Elector) gocron.Scheduler {
	scheduler := must(gocron.NewScheduler(gocron.WithLocation(time.UTC),
		gocron.WithDistributedElector(recordingElector{elector})))
	for offset := time.Duration(0); offset < time.Minute; offset += *period {
		must(scheduler.NewJob(gocron.CronJob(fmt.Sprintf("%.0f * * * * *", offset.Seconds()), true),
			gocron.NewTask(func(ctx context.Context) { write("started", tickOf(ctx)) }),
			gocron.WithContext(context.WithValue(context.Background(), offsetKey{}, offset))))
	}
	scheduler.Start()
	write("ready", time.Time{})
	return scheduler
}

// tickOf returns the latest tick of the job that has this context.
func tickOf(ctx context.Context) time.Time {
	const early = time.Second // by the wall clock, a timer can fire a little early
	offset := ctx.Value(offsetKey{}).(time.Duration)
	return time.Now().Add(early - offset).Truncate(time.Minute).Add(offset)
}

// A recordingElector writes an event for each call of gocron, and for each refusal.
type recordingElector struct{ gocron.Elector }

func (e recordingElector) IsLeader(ctx context.Context) error {
	tick := tickOf(ctx)
	go write("asked", tick) // a write must not delay the call
	err := e.Elector.IsLeader(ctx)
	if err != nil {
		write("refused", tick)
	}
	return err
}

func writeChange(leading bool) {
	if leading {
		write("elected", time.Time{})
	} else {
		write("deposed", time.Time{})
	}
}

func write(kind string, tick time.Time) {
	check(json.NewEncoder(os.Stdout).Encode(
		map[string]any{"Kind": kind, "Replica": *name, "Tick": tick, "When": time.Now()}))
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
