package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A costCase is a set of processes with a node of their own. start passes all that it starts to
// atEnd, even if it fails.
type costCase struct {
	label string
	start func(ctx context.Context, addr string, atEnd func(stop func())) error
}

// idle is the suite of that name. All its cases run at the same time.
func idle(ctx context.Context, r *run) (t report.Table, err error) {
	r.replicas = cmp.Or(r.replicas, 3)
	r.jobs = cmp.Or(r.jobs, 10)
	r.duration = cmp.Or(r.duration, servicePeriod)
	t = report.Table{
		Title: "Daily cost of idle processes, and of an ordinary service",
		Method: fmt.Sprintf("Each case has one node, which counts for %v. %s", r.duration,
			serviceMethod),
		Columns: []report.Column{{Name: "case", Text: true},
			{Name: "commands/day", Help: "including those inside scripts."},
			{Name: "script calls/day"}, {Name: "MB in/day", Help: "that Redis receives."},
			{Name: "MB out/day", Help: "that Redis sends."}},
	}
	cases := append([]costCase{
		{"an idle client", r.startIdleClient},
		{fmt.Sprintf("%d idle jobs on %d replicas", r.jobs, r.replicas), r.startIdleJobs},
	}, serviceCases()...)
	nodes, err := r.startNodes(ctx, len(cases))
	if err != nil {
		return t, err
	}
	var stops []func()
	defer func() {
		for _, stop := range slices.Backward(stops) {
			stop()
		}
		err = errors.Join(err, nodes.Close())
	}()
	atEnd := func(stop func()) { stops = append(stops, stop) }
	for i, c := range cases {
		if err := c.start(ctx, nodes[i].Addr(), atEnd); err != nil {
			return t, fmt.Errorf("%s: %w", c.label, err)
		}
		r.progress("%s: started", c.label)
	}
	sleep.For(ctx, min(r.duration, 35*time.Second)) // the work after a start ends
	if err := resetCommandStats(ctx, nodes); err != nil {
		return t, err
	}
	sleep.For(ctx, r.duration)
	for i, c := range cases {
		if err := r.addDailyCost(ctx, &t, c.label, nodes[i]); err != nil {
			return t, err
		}
	}
	return t, nil
}

var (
	inputBytes  = regexp.MustCompile(`total_net_input_bytes:(\d+)`)
	outputBytes = regexp.MustCompile(`total_net_output_bytes:(\d+)`)
)

// addDailyCost adds a row with what a node has counted since its reset, scaled to a day.
func (r *run) addDailyCost(
	ctx context.Context, t *report.Table, label string, node *redisproc.Node,
) error {
	reply, err := node.Do(ctx, "INFO", "all")
	if err != nil {
		return err
	}
	info, calls := fmt.Sprint(reply), commandStats{}
	if err := calls.parse(info); err != nil {
		return err
	}
	calls["config"]-- // the reset
	r.progress("%s: %v", label, calls)
	var total int64
	for _, n := range calls {
		total += n
	}
	perDay := func(n float64) float64 { return n * 24 / r.duration.Hours() }
	t.Add(label, fixed(perDay(float64(total)), 0),
		fixed(perDay(float64(calls["evalsha"]+calls["eval"])), 0),
		fixed(perDay(sumField(inputBytes, info))/1e6, 1),
		fixed(perDay(sumField(outputBytes, info))/1e6, 1))
	return nil
}

func (r *run) startIdleClient(ctx context.Context, addr string, atEnd func(func())) error {
	client, err := r.libraries[0].Open(ctx, []string{addr}, nil)
	if err == nil {
		atEnd(func() { _ = client.Close() })
	}
	return err
}

func (r *run) startIdleJobs(ctx context.Context, addr string, atEnd func(func())) error {
	daily := gocron.CronJob(dailyInTwelveHours(), false)
	for i := range r.replicas {
		s, client, err := startScheduler([]string{addr}, i, schedule.WithLocation(time.UTC))
		if err != nil {
			return err
		}
		atEnd(func() { stopScheduler(ctx, s, client) })
		for job := range r.jobs {
			if _, err := s.Add(fmt.Sprint("job ", job), daily,
				func(context.Context, schedule.Tick) error { return nil }); err != nil {
				return err
			}
		}
	}
	return nil
}

// dailyInTwelveHours returns a crontab in UTC that is not due during a measurement.
func dailyInTwelveHours() string {
	return fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24)
}

// startScheduler starts a client and a scheduler with default options.
func startScheduler(
	addrs []string, replica int, opts ...schedule.Option,
) (scheduler *schedule.Scheduler, client *redlock.Client, err error) {
	client, err = redlock.New(redlock.Config{Addrs: addrs,
		Identity: fmt.Sprint("replica-", replica), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, nil, err
	}
	if scheduler, err = schedule.New(client, opts...); err != nil {
		return nil, nil, errors.Join(err, client.Close())
	}
	scheduler.Start()
	return scheduler, client, nil
}

func stopScheduler(ctx context.Context, s *schedule.Scheduler, c *redlock.Client) {
	_, _ = s.Shutdown(ctx), c.Close()
}

func sumField(field *regexp.Regexp, info string) (sum float64) {
	for _, match := range field.FindAllStringSubmatch(info, -1) {
		n, _ := strconv.ParseFloat(match[1], 64) // the pattern matches only numbers
		sum += n
	}
	return sum
}
