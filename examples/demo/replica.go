package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/wiring"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// replicaMode is the first argument of a process that is a replica.
const replicaMode = "replica"

// ttl is short, so that the demo recovers quickly from a fault.
const ttl = 2 * time.Second

// ttlNote says so in the terminal and on the page. It has the lines of a terminal.
var ttlNote = []string{
	fmt.Sprintf("A lock outlives a dead replica by its TTL: here %v, not the default of %v.",
		ttl, redlock.DefaultTTL),
	fmt.Sprintf("With the default, recovery from a kill or a wipe takes about %d times as long,",
		redlock.DefaultTTL/ttl),
	"but a run keeps its lock through a longer stall.",
}

// A job is one scheduled job of the demo. Its runs do nothing but wait.
type job struct {
	name  string // 12 characters at most, for the terminal
	tag   string
	cron  string
	every time.Duration // the interval of cron, from which check computes the ticks
	takes time.Duration // at most
}

// jobs are the jobs of a billing service, sped up. Every replica adds them. Few ticks coincide,
// because embedded nodes run Lua slowly.
var jobs = []job{
	{"mail-outbox", "mail", "* * * * * *", time.Second, 200 * time.Millisecond},
	{"prices", "catalog", "*/5 * * * * *", 5 * time.Second, 1500 * time.Millisecond},
	{"sync-crm", "imports", "*/12 * * * * *", 12 * time.Second, 2 * time.Second},
}

// A record is one line of a replica's output. Runs write their records straight to the pipe, so no
// record is lost when the process is killed.
type record struct {
	Kind  string `json:"k"` // "page", "ready", "run", "done", "cut", "won", "no", "slow"
	Job   string `json:"j,omitempty"`
	At    int64  `json:"t,omitempty"` // ms
	Token uint64 `json:"f,omitempty"`
	Votes int    `json:"v,omitempty"`
	Late  int64  `json:"l,omitempty"` // us
	Why   string `json:"w,omitempty"` // for "no": see reason
	Text  string `json:"x,omitempty"` // the error, if any
	Page  string `json:"p,omitempty"` // for "page": the address of the status page

	Request string `json:"r,omitempty"` // "manual run" or "rerun"; empty for a tick on schedule
}

// A recorder writes records, one line and one write each.
type recorder struct {
	mu  sync.Mutex
	out io.Writer
}

func (d *recorder) write(r record) {
	line, err := json.Marshal(r)
	if err != nil {
		panic(err) // plain strings and numbers
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	_, _ = d.out.Write(append(line, '\n'))
}

// replicaMain is the main function of a replica process.
func replicaMain(args []string) int {
	redisnode.Mute() // go-redis would log every failed connection to a stopped node
	flags := flag.NewFlagSet(replicaMode, flag.ContinueOnError)
	name := flags.String("name", "", "")
	addrs := flags.String("addrs", "", "")
	table := flags.String("table", "", "")
	skew := flags.Duration("skew", 0, "")
	if err := flags.Parse(args); err != nil {
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	go func() { // exit when the demo closes our standard input
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	if err := serve(ctx, *name, *table, strings.Split(*addrs, ","), *skew); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", *name, err)
		return 1
	}
	return 0
}

// serve runs the jobs until ctx ends.
func serve(ctx context.Context, name, table string, addrs []string, skew time.Duration) error {
	client, err := newClient(name, addrs, skew)
	if err != nil {
		return err
	}
	defer client.Close()
	d := &recorder{out: os.Stdout}
	s, err := schedule.New(client, schedule.WithObserver(observe(d)),
		schedule.WithSource(tableSource(table, d), 20*time.Second),
		schedule.WithCheckpoints(remoteStore(table)),
		schedule.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	page, err := listen(status.Page(s, status.WithTitle("billing demo"),
		status.WithControls(func(_ *http.Request, action, _ string) bool {
			return action != "skip" // the verdict would count a skipped tick as lost
		})))
	if err != nil {
		return err
	}
	defer page.Close()
	s.Start()
	d.write(record{Kind: "page", Page: page.Addr})
	go probe(ctx, client, d)
	// Add the jobs only after the new nodes vote, or the most frequent job would miss a tick.
	if err = awaitNodes(ctx, client, name); err == nil {
		err = addJobs(s, d, bill(d, remoteStore(table), name))
	}
	if err == nil {
		d.write(record{Kind: "ready"})
		<-ctx.Done()
	}
	ending, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	return errors.Join(err, s.Shutdown(ending))
}

func addJobs(s *schedule.Scheduler, d *recorder, billing jobFunc) error {
	for _, job := range jobs {
		_, err := s.Add(job.name, gocron.CronJob(job.cron, true), work(d, job.takes),
			schedule.WithHistory(40), schedule.WithTags(job.tag))
		if err != nil {
			return err
		}
	}
	_, err := s.Add(billingJob, gocron.DurationJob(billingPeriod), billing,
		schedule.WithExactlyOnce(), schedule.WithHistory(40), schedule.WithTags("payments"))
	return err
}

// newClient returns a client whose clock, and therefore gocron's, is off by skew.
func newClient(name string, addrs []string, skew time.Duration) (*redlock.Client, error) {
	// Use the longest NodeTimeout that the TTL allows: a starting browser can starve the embedded
	// nodes of CPU.
	cfg := redlock.Config{TTL: ttl, NodeTimeout: ttl / 4, Identity: name,
		Logger: slog.New(slog.DiscardHandler)}
	if skew == 0 {
		cfg.Addrs = addrs
		return redlock.New(cfg)
	}
	var nodes []redisnode.Node
	for _, addr := range addrs {
		node, err := redisnode.Dial(addr, cfg.NodeTimeout)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, node)
	}
	return redlock.New(wiring.On(cfg, nodes, skewed{skew}))
}

// skewed is a clock whose wall time is wrong.
type skewed struct{ by time.Duration }

func (s skewed) Now() clock.Reading {
	now := clock.System{}.Now()
	now.Wall += s.by
	return now
}

// awaitNodes waits until the nodes vote. A new node starts voting MaxTTL after the first contact.
func awaitNodes(ctx context.Context, client *redlock.Client, name string) error {
	lock, err := client.Lock(ctx, "demo: "+name+" is up")
	if err != nil {
		return err
	}
	_ = lock.Unlock(ctx) // can time out on a slow machine, and no other replica needs this lock
	return nil
}

type jobFunc = func(context.Context, schedule.Tick) error

// work returns a job function that does nothing but wait.
func work(d *recorder, takes time.Duration) jobFunc {
	return recorded(d, func(ctx context.Context, _ schedule.Tick) error { return idle(ctx, takes) })
}

// idle waits between half and all of takes, or until ctx is done.
func idle(ctx context.Context, takes time.Duration) error {
	if sleepUntil(ctx, time.Now().Add(takes/2+rand.N(takes/2))) != nil {
		return context.Cause(ctx)
	}
	return nil
}

// recorded returns a job function that records the start and the end of each call of run, with the
// fencing token.
func recorded(d *recorder, run jobFunc) jobFunc {
	return func(ctx context.Context, tick schedule.Tick) error {
		r := record{Kind: "run", Job: tick.Job, At: tick.At.UnixMilli(), Token: tick.Token,
			Request: requestOf(tick)}
		d.write(r)
		r.Kind = "done"
		err := run(ctx, tick)
		if err != nil {
			r.Text = err.Error()
			if !errors.Is(err, schedule.ErrRunCanceled) {
				r.Kind = "cut" // by a fault
			}
		}
		d.write(r)
		return err
	}
}

// requestOf returns how the user asked for a run, or "" if the schedule started it.
func requestOf(tick schedule.Tick) string {
	switch {
	case tick.Rerun:
		return "rerun"
	case tick.Manual:
		return "manual run"
	}
	return ""
}

// observe records the scheduler's events, for the terminal and to explain missed ticks.
func observe(d *recorder) *schedule.Observer {
	return &schedule.Observer{
		Started: func(e schedule.TickEvent) {
			d.write(record{Kind: "won", Job: e.Tick.Job, At: e.Tick.At.UnixMilli(),
				Votes: e.Votes, Late: e.Late.Microseconds(),
				Request: requestOf(e.Tick)})
		},
		Skipped: func(e schedule.TickEvent) {
			d.write(record{Kind: "no", Job: e.Tick.Job, At: e.Tick.At.UnixMilli(),
				Why: reason(e.Err), Text: e.Err.Error(), Request: requestOf(e.Tick)})
		},
	}
}

// reason classifies the error of a tick that did not run here.
func reason(err error) string {
	switch {
	case errors.Is(err, schedule.ErrTickPaused):
		return "paused"
	case errors.Is(err, schedule.ErrTickOverlap):
		return "skipped"
	case errors.Is(err, schedule.ErrTickTaken):
		return "taken"
	case errors.Is(err, schedule.ErrTickUndecided):
		return "undecided"
	case errors.Is(err, schedule.ErrTickTooEarly):
		return "early"
	case errors.Is(err, schedule.ErrTickTooLate):
		return "late"
	}
	return "other"
}
