package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// The TestSurface... tests assert nothing. They print what they observe, and package promise
// compares the output with each release's surface.txt. Do not change the format of existing lines.

func observe(format string, args ...any) { fmt.Printf("surface: "+format+"\n", args...) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A shell runs the command against some nodes.
type shell struct {
	*testing.T
	addrs []string
}

// run observes the exit status of a call, and the keys and types of the JSON that it prints.
func (s shell) run(scene string, args ...string) {
	cmd := exec.CommandContext(s.Context(), os.Getenv("COMMAND"),
		append([]string{"-json", "-timeout", "10s"}, args...)...)
	cmd.Env = append(os.Environ(), "QUORUMLOCK_ADDRS="+strings.Join(s.addrs, ","))
	out, err := cmd.Output()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		must(s.T, err)
	}
	observe("command %s: exit %d", scene, cmd.ProcessState.ExitCode())
	for line := range bytes.Lines(out) {
		var object any
		must(s.T, json.Unmarshal(line, &object))
		observeKeys(args[0], "", object)
	}
}

func observeKeys(command, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, member := range value {
			observeKeys(command, path+"."+key, member)
		}
	case []any:
		for _, element := range value {
			observeKeys(command, path+"[]", element)
		}
	default:
		observe("json %s: %s %T", command, path, value)
	}
}

func TestSurfaceOfTheFlags(t *testing.T) {
	help, err := exec.CommandContext(t.Context(), os.Getenv("COMMAND"), "-help").CombinedOutput()
	must(t, err)
	for _, match := range regexp.MustCompile(`(?m)^  (-\S+)( \w+)?$`).FindAllSubmatch(help, -1) {
		observe("flag %s, takes a value: %v", match[1], len(match[2]) > 0)
	}
}

// The last of the four nodes is down.
func TestSurfaceOfTheCommand(t *testing.T) {
	addrs := strings.Fields(os.Getenv("NODES"))
	all, down := shell{t, addrs}, shell{t, addrs[3:]}
	client, err := redlock.New(redlock.Config{Addrs: addrs, TTL: 10 * time.Minute,
		NodeTimeout: 10 * time.Second})
	must(t, err)
	defer client.Close()
	client.Nodes(t.Context()) // the first contact starts the quarantine of new nodes
	// This prefix has a short MaxTTL, so that a wait for its nodes can end.
	brief, err := redlock.New(redlock.Config{Addrs: addrs[:3], Prefix: "brief:"})
	must(t, err)
	defer brief.Close()
	all.run("nodes, none votes yet", "nodes")
	all.run("admit, one node down", "admit")
	shell{t, addrs[:3]}.run("admit", "admit", "-max-ttl", "10m")
	all.run("jobs, none known", "jobs")
	all.observeElection(client)

	_, err = client.Lock(t.Context(), "held")
	must(t, err)
	at, stop := failOnce(t, client, "report")
	defer stop()
	tick := at.Format(time.RFC3339)
	all.run("jobs", "jobs")
	all.run("history", "history", "report")
	all.run("history, unknown job", "history", "other")
	all.run("why", "why", "report", tick)
	all.run("why, unknown job", "why", "other", tick)
	all.run("why, bad time", "why", "report", "noon")
	all.run("jobs, filtered", "jobs", "-match", "report", "-status", "failed")
	all.run("rerun-all, dry run", "rerun-all", "-status", "failed", "-since", "1h")
	all.run("rerun-all of one job, dry run", "rerun-all", "report", "-status", "failed",
		"-since", "1h")
	all.observeActions("report", tick)
	stop()
	all.run("forget", "forget", "report")
	all.observeRows(client)
	all.observeOwed(client)
	up := shell{t, addrs[:3]}
	up.run("lists, another list", "lists")
	up.run("lists, a plan", "lists", "-to", strings.Join(addrs[:1], ","))
	up.run("nodes, the wait ends", "nodes", "-wait", "2m", "-prefix", "brief:")
	up.run("nodes, the wait reaches its limit", "nodes", "-wait", "0s")
	down.run("nodes, the wait finds no quorum", "nodes", "-wait", "0s")
	group := fmt.Sprintf("redis://:a@%s/0?addr=%[1]s&master_name=jobs&password=b", addrs[3])
	shell{t, []string{group}}.run("nodes, a Sentinel group is down", "nodes")
	all.run("inspect, held", "inspect", "held")
	all.run("inspect, free", "inspect", "other")
	all.run("watch", "watch", "held", "-for", "3s", "-every", "1s")
	all.run("free, dry run", "free", "held")
	all.run("free, another hold", "free", "held", "-yes", "-hold", "0badf00d")
	all.run("free, another prefix", "free", "held", "-prefix", "other:")
	all.run("free", "free", "held", "-yes")
	all.run("free, not held", "free", "other")
	all.run("unknown command", "nonsense")
	all.run("unknown flag", "nodes", "-nonsense")
	for _, args := range [][]string{
		{"nodes"}, {"inspect", "held"}, {"free", "held"}, {"jobs"}, {"history", "report"},
		{"why", "report", tick}, {"watch", "held", "-for", "3s"}, {"pause", "report"},
		{"resume", "report"}, {"run", "report"}, {"cancel", "report"},
	} {
		down.run(args[0]+", no quorum", args...)
	}

	// A node that may evict keys gets a warning.
	node := redis.NewClient(&redis.Options{Addr: addrs[0], ReadTimeout: time.Minute})
	defer node.Close()
	must(t, node.ConfigSet(t.Context(), "maxmemory", "1gb").Err())
	must(t, node.ConfigSet(t.Context(), "maxmemory-policy", "allkeys-lru").Err())
	all.run("nodes", "nodes")
}

// observeElection shows an election whose leader has started a tick, on nodes without a job.
func (s shell) observeElection(client *redlock.Client) {
	elector, err := schedule.NewElector(client, "leader", schedule.WithLeaseTTL(10*time.Minute))
	must(s.T, err)
	defer elector.Close()
	must(s.T, lead(s.Context(), elector))
	s.run("jobs, only an election", "jobs")
	s.run("inspect, an election", "inspect", "leader")
}

// observeActions acts on a job whose tick has failed, and whose next run lasts until it is canceled.
func (s shell) observeActions(job, tick string) {
	s.run("pause", "pause", job, "audit")
	s.run("pause, unknown job", "pause", "other")
	s.run("jobs, one paused", "jobs")
	s.run("history, paused", "history", job)
	s.run("resume", "resume", job)
	s.run("cancel, not running", "cancel", job)
	s.run("rerun", "rerun", job, tick)
	s.run("run, a run is in progress", "run", job)
	s.run("cancel", "cancel", job)
	s.run("version", "version")
}

// observeRows shows a run that retries, and ticks that wait or were dropped.
func (s shell) observeRows(client *redlock.Client) {
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	scheduler, err := startRows(ctx, client, "*/10 * * * * *")
	must(s.T, err)
	for range 3 { // for a moment after each tick is due, none waits
		s.run("history, a tick waits for a run", "history", "queued")
	}
	s.run("history, retrying", "history", "retrying")
	s.run("history, ticks wait for catch-up", "history", "backlog")
	s.run("drop", "drop", "backlog")
	must(s.T, awaitTick(ctx, client, "backlog", isDropped))
	s.run("history, dropped", "history", "backlog")
	s.run("refresh", "refresh")
	cancel()
	_ = scheduler.Shutdown(ctx) // cancels the runs that block
}

// observeOwed shows an exactly-once job that owes ticks, and then gives up the oldest.
func (s shell) observeOwed(client *redlock.Client) {
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	scheduler, err := schedule.New(client, schedule.WithCheckpoints(checkpointtest.New()))
	must(s.T, err)
	defer func() { must(s.T, scheduler.Shutdown(context.Background())) }()
	_, err = scheduler.Add("owing", gocron.CronJob("*/2 * * * * *", true),
		func(context.Context, schedule.Tick) error { return errors.New("card declined") },
		schedule.WithExactlyOnce())
	must(s.T, err)
	scheduler.Start()
	var oldest time.Time
	must(s.T, awaitTick(ctx, client, "owing", func(r schedule.TickRecord) bool {
		oldest = r.Tick.At
		return r.Owed && r.Fate == schedule.FateFailed && r.Tick.Attempt > 1
	}))
	s.run("jobs, one owes ticks", "jobs", "-match", "owing")
	s.run("history, owed", "history", "owing")
	must(s.T, retry(ctx, func() error { return scheduler.Skip(ctx, "owing", oldest) }))
	must(s.T, awaitTick(ctx, client, "owing",
		func(r schedule.TickRecord) bool { return !r.GivenUp.IsZero() }))
	s.run("history, given up", "history", "owing")
}

// failOnce runs a job until its newest tick is recorded as failed. It returns the tick's time, and
// a function that stops the scheduler.
func failOnce(t *testing.T, client *redlock.Client, job string) (time.Time, func()) {
	scheduler, err := schedule.New(client)
	must(t, err)
	stop := sync.OnceFunc(func() { must(t, scheduler.Shutdown(context.Background())) })
	// A new job has no tick before Start, so leave a stalled machine time to get there.
	at := time.Now().UTC().Truncate(time.Second).Add(10 * time.Second)
	daily := gocron.CronJob(at.Format("5 4 15 * * *"), true)
	_, err = scheduler.Add(job, daily,
		func(ctx context.Context, tick schedule.Tick) error {
			if tick.Rerun {
				<-ctx.Done()
			}
			return errors.New("disk full")
		},
		schedule.WithAttempts(2), schedule.WithGrace(time.Minute))
	must(t, err)
	scheduler.Start()
	t.Logf("started %v before the tick", time.Until(at))
	for deadline := at.Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		tick, err := schedule.Why(t.Context(), client, job, at)
		if tick.Fate == schedule.FateFailed {
			return at, stop
		}
		if time.Now().After(deadline) {
			t.Fatalf("the tick is %v, %v; want it failed", tick, err)
		}
	}
}
