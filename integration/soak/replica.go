package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// replicaMode is the first argument of a replica process.
const replicaMode = "replica"

// Both jobs have a tick every second, and use the default Grace, which equals that interval. One of
// them catches up on missed ticks.
const (
	plainJob    = "every second"
	catchingJob = "catches up"
	jobCron     = "* * * * * *"
	every       = time.Second
	grace       = every
	takes       = 100 * time.Millisecond
	ttl         = 2 * time.Second

	// nodeTimeout is the largest that the TTL allows, because the machine may be busy.
	nodeTimeout = ttl / 4
)

var jobs = [...]string{plainJob, catchingJob}

// replicaMain is the main function of a replica: an ordinary application that also writes records.
// Each line on standard input sets its clock. It exits when the input ends, so it never outlives
// the parent.
func replicaMain(args []string) int {
	flags := flag.NewFlagSet(replicaMode, flag.ContinueOnError)
	name, addrs := flags.String("name", "", ""), flags.String("addrs", "", "")
	ahead := flags.Duration("ahead", 0, "")
	if err := flags.Parse(args); err != nil {
		return 2
	}
	d := &diary{name: *name}
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	err := d.setClock(*ahead)
	if err == nil {
		go func() { cancel(d.obey(os.Stdin)) }()
		err = serve(ctx, *name, strings.Split(*addrs, ","), d)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", *name, err)
		return 1
	}
	return 0
}

// A recorder writes a replica's records to standard output.
type diary struct {
	name string
	mu   sync.Mutex // keeps lines from interleaving
}

func (d *diary) write(r record) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r.Replica, r.When = d.name, time.Now().UnixMilli()
	line, err := json.Marshal(r)
	if err != nil {
		panic(err) // a record has only strings and numbers
	}
	_, _ = os.Stdout.Write(append(line, '\n'))
}

func (d *diary) setClock(ahead time.Duration) error {
	err := setClock(ahead)
	if err == nil {
		d.write(record{Kind: isClock})
	}
	return err
}

// readClockOffsets sets the clock to the offset on each line, until the input ends.
func (d *diary) obey(in io.Reader) error {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		ahead, err := time.ParseDuration(lines.Text())
		if err == nil {
			err = d.setClock(ahead)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// serve runs the jobs until ctx ends.
func serve(ctx context.Context, name string, addrs []string, d *diary) error {
	quiet := slog.New(slog.DiscardHandler)
	client, err := redlock.New(redlock.Config{
		Addrs: addrs, TTL: ttl, NodeTimeout: nodeTimeout, Identity: name, Logger: quiet})
	if err != nil {
		return err
	}
	defer client.Close()
	s, err := schedule.New(client, schedule.WithLogger(quiet),
		schedule.WithObserver(&schedule.Observer{
			Skipped: func(e schedule.TickEvent) { d.write(refusal(e.Tick, e.Err)) },
			Missed:  func(e schedule.TickEvent) { d.write(telling(e)) },
		}))
	if err != nil {
		return err
	}
	if _, err := s.Add(plainJob, gocron.CronJob(jobCron, true), d.job); err != nil {
		return err
	}
	catchUp := schedule.WithCatchUp(100, time.Hour)
	if _, err := s.Add(catchingJob, gocron.CronJob(jobCron, true), d.job, catchUp); err != nil {
		return err
	}
	s.Start()
	d.write(record{Kind: isReady})
	<-ctx.Done()
	ending, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	err = s.Shutdown(ending)
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		err = errors.Join(err, cause)
	}
	return err
}

// job is the task of both jobs.
func (d *diary) job(ctx context.Context, tick schedule.Tick) error {
	r := record{Kind: isRun, Job: tick.Job, At: tick.At.UnixMilli(), Token: tick.Token, Late: tick.Missed}
	d.write(r)
	select {
	case <-time.After(takes):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	r.Kind = isDone
	d.write(r)
	return nil
}
