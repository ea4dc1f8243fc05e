package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/cli"
	"github.com/quorumlock/quorumlock/schedule/status"
)

const (
	oneJob      = "customer-00000"
	asCommand   = "QUORUMLOCK_BENCH_AS_COMMAND" // makes this program the command quorumlock
	statusCache = 1100 * time.Millisecond       // a little longer than the page reuses a read
)

// operatorScenes are the scenes of the suite "growth" with n rows of a Source that are not due.
var operatorScenes = []growthScene{
	{name: "source", size: 200, steps: []growthStep{
		{"a Source with n rows, on 2 replicas", linear, startRows},
	}},
	{name: "operator", size: 200, setUp: startResumedRows, tries: operatorTries, steps: []growthStep{
		{"Pause and Resume", constant, func(g *growthRig) error { return g.pauseAndResume(oneJob) }},
		{"Trigger", constant, func(g *growthRig) error {
			return errorOf(schedule.Trigger(g.ctx, g.client, oneJob))
		}},
		{"Refresh", constant, func(g *growthRig) error { return schedule.Refresh(g.ctx, g.client) }},
		{"ReadHistory", constant, func(g *growthRig) error {
			return errorOf(schedule.ReadHistory(g.ctx, g.client, oneJob))
		}},
		{"ReadJobs", linear, func(g *growthRig) error {
			return errorOf(schedule.ReadJobs(g.ctx, g.client))
		}},
		{"the page of one job", constant, get(page, "/?job="+oneJob)},
		{"the page of all jobs", linear, get(page, "/")},
		{"the metrics", linear, get(status.Metrics, "/")},
		{"quorumlock history JOB", constant, command("manual", "history", oneJob)},
		{"quorumlock history TYPO", constant, command("spelling", "history", "custmer")},
		{"quorumlock jobs -match JOB", constant, command(oneJob, "jobs", "-match", oneJob)},
		{"quorumlock jobs", linear, command(oneJob, "jobs")},
	}},
}

func errorOf[T any](_ T, err error) error { return err }

// startRows starts two replicas, and waits until the nodes list their jobs.
func startRows(g *growthRig) error {
	var rows []schedule.Job
	daily := gocron.CronJob(dailyInTwelveHours(), false)
	for _, name := range g.names() {
		rows = append(rows, schedule.Job{Name: name, When: daily,
			Run: func(context.Context, schedule.Tick) error { return nil }})
	}
	source := func(_ context.Context, names ...string) ([]schedule.Job, error) {
		if slices.Equal(names, []string{oneJob}) {
			return rows[:1], nil
		}
		return rows, nil
	}
	for range 2 {
		client, err := g.newClient(redlock.Config{})
		if err != nil {
			return err
		}
		if err := g.startScheduler(client, schedule.WithSource(source, time.Hour)); err != nil {
			return err
		}
	}
	return g.await(g.n, "ZCARD", keyspace.Jobs)
}

// startResumedRows also pauses and resumes each job, which leaves a control record for 30 days.
func startResumedRows(g *growthRig) error {
	if err := startRows(g); err != nil {
		return err
	}
	return errors.Join(g.forEach(16, g.pauseAndResume), g.awaitQuiet())
}

func (g *growthRig) pauseAndResume(job string) error {
	return errors.Join(schedule.Pause(g.ctx, g.client, job, ""), schedule.Resume(g.ctx, g.client, job))
}

func page(s *schedule.Scheduler) http.Handler { return status.Page(s) }

// get returns a step that requests a URL of a status handler.
func get(handler func(*schedule.Scheduler) http.Handler, url string) func(*growthRig) error {
	return func(g *growthRig) error {
		sleep.For(g.ctx, statusCache)
		response := httptest.NewRecorder()
		handler(g.scheduler).ServeHTTP(response, httptest.NewRequest(http.MethodGet, url, nil))
		if response.Code != http.StatusOK {
			return fmt.Errorf("got the status %d", response.Code)
		}
		return nil
	}
}

// command returns a step that runs quorumlock, whose output must contain want.
func command(want string, args ...string) func(*growthRig) error {
	return func(g *growthRig) error {
		self, err := os.Executable()
		if err != nil {
			return err
		}
		flags := []string{"-addrs", strings.Join(g.nodes.Addrs(), ","), "-timeout", "5s"}
		cmd := exec.CommandContext(g.ctx, self, append(flags, args...)...)
		cmd.Env = []string{asCommand + "=1"}
		out, err := cmd.CombinedOutput()
		if !strings.Contains(string(out), want) {
			return errors.Join(err, fmt.Errorf("got %.500q, want %q", out, want))
		}
		g.childCPU += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		return nil
	}
}

// runAsCommand does not return if the suite "growth" has started this process as the command.
func runAsCommand() {
	if os.Getenv(asCommand) != "" {
		cli.Main()
	}
}
