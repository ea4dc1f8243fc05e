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
	plainJob   = "every second"
	catchUpJob = "catches up"
	jobCron    = "* * * * * *"
	interval   = time.Second
	grace      = interval
	runTime    = 100 * time.Millisecond
	ttl        = 2 * time.Second

	// nodeTimeout is the largest that the TTL allows, because the machine may be busy.
	nodeTimeout = ttl / 4
)

var jobs = [...]string{plainJob, catchUpJob}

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
	cfg := redlock.Config{Addrs: strings.Split(*addrs, ","), Identity: *name, TTL: ttl,
		NodeTimeout: nodeTimeout}
	rec := &recorder{name: *name}
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	err := rec.setClock(*ahead)
	if err == nil {
		go func() { cancel(rec.readClockOffsets(os.Stdin)) }()
		err = serve(ctx, cfg, rec)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", *name, err)
		return 1
	}
	return 0
}

// A recorder writes a replica's records to standard output.
type recorder struct {
	name string
	mu   sync.Mutex // keeps lines from interleaving
}

func (rec *recorder) write(r record) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	r.Replica, r.When = rec.name, time.Now().UnixMilli()
	line, err := json.Marshal(r)
	if err != nil {
		panic(err) // a record has only strings and numbers
	}
	_, _ = os.Stdout.Write(append(line, '\n'))
}

func (rec *recorder) setClock(ahead time.Duration) error {
	err := setClock(ahead)
	if err == nil {
		rec.write(record{Kind: kindClock, Ahead: ahead})
	}
	return err
}

// readClockOffsets sets the clock to the offset on each line, until the input ends.
func (rec *recorder) readClockOffsets(in io.Reader) error {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		ahead, err := time.ParseDuration(lines.Text())
		if err == nil {
			err = rec.setClock(ahead)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// serve runs the jobs until ctx ends.
func serve(ctx context.Context, cfg redlock.Config, rec *recorder) error {
	quiet := slog.New(slog.DiscardHandler)
	cfg.Logger = quiet
	client, err := redlock.New(cfg)
	if err != nil {
		return err
	}
	defer client.Close()
	s, err := schedule.New(client, schedule.WithLogger(quiet),
		schedule.WithObserver(&schedule.Observer{
			Skipped: func(e schedule.TickEvent) { rec.write(refusedRecord(e.Tick, e.Err)) },
			Missed:  func(e schedule.TickEvent) { rec.write(missedRecord(e)) },
		}))
	if err != nil {
		return err
	}
	if _, err := s.Add(plainJob, gocron.CronJob(jobCron, true), rec.job); err != nil {
		return err
	}
	catchUp := schedule.WithCatchUp(100, time.Hour)
	if _, err := s.Add(catchUpJob, gocron.CronJob(jobCron, true), rec.job, catchUp); err != nil {
		return err
	}
	s.Start()
	rec.write(record{Kind: kindReady})
	<-ctx.Done()
	shutdownCtx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	err = s.Shutdown(shutdownCtx)
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		err = errors.Join(err, cause)
	}
	return err
}

// job is the task of both jobs.
func (rec *recorder) job(ctx context.Context, tick schedule.Tick) error {
	r := record{Kind: kindRun, Job: tick.Job, At: tick.At.UnixMilli(), Token: tick.Token,
		Late: tick.Missed}
	rec.write(r)
	select {
	case <-time.After(runTime):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	r.Kind = kindDone
	rec.write(r)
	return nil
}
