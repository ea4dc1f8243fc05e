// Package schedulers compares quorumlock, gocron-redis-lock, River and DBOS: how late a
// run starts, and what happens to ticks when a replica or the store fails.
//
// Each pair of a scheduler and a fault is a service with its own processes. The services mostly
// wait, so they all run at once, and go through these phases together:
//
//	start ─> warm-up ─> quiet ticks (delay) ─> fault, and the ticks after it ─> late reports
//
// MeasurePrograms does the same for one gocron program, on each of gocron's hooks.
package schedulers

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
)

const (
	replicas    = 3
	runTime     = 190 * time.Millisecond // ends between the ticks of two other services
	deployPause = 2 * time.Second
	downtime    = 3 * time.Second
	outage      = 10 * time.Second // of all replicas
	patience    = 30 * time.Second // for a replica's start, shutdown or next run

	warmUp     = 8 * time.Second
	quietTicks = 34               // so each scheduler has at least 100 in its services
	faultTicks = 25               // River needs up to 22 s to replace a dead leader
	reportTime = 70 * time.Second // from the fault; ends early if quorumlock has reported all
)

// The libraries, as benchreplica names them.
const (
	quorumlock = "quorumlock"
	once       = "once" // quorumlock with WithExactlyOnce
	gocron     = "gocron"
	river      = "river"
	dbos       = "dbos"
)

// The variants of quorumlock, as benchreplica names them.
const (
	shortTTL = "short-ttl"
	overlap  = "overlap"
)

// A scheduler is a library with its store.
type scheduler struct {
	name, library string
	nodes         int    // Redis servers
	variant       string // empty for the default options
}

var compared = []scheduler{
	{name: "quorumlock, five nodes", library: quorumlock, nodes: 5},
	{name: "quorumlock, one node", library: quorumlock, nodes: 1},
	{name: "quorumlock, TTL 2 s", library: quorumlock, nodes: 1, variant: shortTTL},
	{name: "quorumlock, overlap and catch-up", library: quorumlock, nodes: 1, variant: overlap},
	{name: "quorumlock, exactly once", library: once, nodes: 1},
	{name: "gocron-redis-lock", library: gocron, nodes: 1},
	{name: "River", library: river},
	{name: "DBOS", library: dbos},
}

type fault string

const (
	noFault       fault = "none"
	runnerKilled  fault = "runner killed"
	leaderKilled  fault = "leader killed"
	rollingDeploy fault = "rolling deploy"
	serverRestart fault = "one server restarts"
	allRestart    fault = "all five nodes restart"
	redisWiped    fault = "Redis wiped"
	replicasDown  fault = "all replicas down"
)

// measures reports whether the table has a row for a fault of this scheduler.
func (s scheduler) measures(f fault) bool {
	if s.variant != "" {
		return f == runnerKilled || f == serverRestart
	}
	switch f {
	case leaderKilled:
		return s.library == river
	case allRestart:
		return s.nodes > 1
	case redisWiped:
		return s.nodes > 0
	case replicasDown: // the number of nodes does not matter
		return s.nodes <= 1
	}
	return true
}

// newServices returns a service for each fault and each scheduler that can have it. Each is due at
// a different part of the second, so that they do not compete for the CPU. The exception is DBOS,
// which is due at whole seconds, and starts a run whenever it polls its queue.
func newServices(program string, now time.Time) (all []*service) {
	faults := []fault{
		runnerKilled, leaderKilled, rollingDeploy, serverRestart, allRestart, redisWiped, replicasDown,
	}
	for _, f := range faults {
		for _, s := range compared {
			if s.measures(f) {
				all = append(all, &service{scheduler: s, fault: f, program: program, runTime: runTime,
					group: replicaproc.Group[event]{Decode: decode}})
			}
		}
	}
	timed := slices.DeleteFunc(slices.Clone(all), (*service).isDBOS)
	slot := time.Second / time.Duration(len(timed))
	for i, s := range timed {
		offset := (time.Duration(i) * slot).Truncate(time.Millisecond)
		s.first = now.Truncate(time.Second).Add(offset - time.Second)
	}
	return all
}

// A Result is the outcome of Measure.
type Result struct {
	rows            []row
	versions        map[string]string // by module
	postgresVersion string
}

type row struct {
	fault     fault
	scheduler string
	err       error // the row was not measured
	Tally
}

// Measure runs the comparison, in about 2 min. It builds benchreplica, so the working directory
// must be the repository or within the integration module. A service that fails gets an error in
// its row, and does not stop the others. No process or file is left when Measure returns.
func Measure(ctx context.Context, progress func(string, ...any)) (r Result, err error) {
	dir, err := os.MkdirTemp("", "benchreplica-")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	program := filepath.Join(dir, "benchreplica")
	if r.versions, err = build(ctx, program); err != nil {
		return r, err
	}
	services := newServices(program, time.Now())
	defer func() {
		for _, s := range services {
			err = errors.Join(err, s.close())
		}
	}()
	for _, s := range services { // one at a time, because creating a database takes much CPU time
		s.err = s.startServers(ctx)
	}
	each(services, func(s *service) error { return s.addReplicas(ctx) })
	if ctx.Err() != nil {
		return r, ctx.Err()
	}
	progress("schedulers: started %d services", len(services))
	quietFrom := time.Now().Add(warmUp).Unix()
	faultFrom := quietFrom + quietTicks + 1
	each(services, func(s *service) error {
		due := time.Unix(faultFrom, int64(s.first.Nanosecond()))
		sleep.Until(ctx, due.Add(-time.Second/2)) // between two runs
		return s.inject(ctx, faultFrom)
	})
	awaitReports(ctx, services, faultFrom)
	each(services, func(s *service) error {
		return errors.Join(s.group.Err(), s.recordStored(ctx))
	})
	for _, s := range services {
		if s.database != nil && s.err == nil && r.postgresVersion == "" {
			r.postgresVersion, s.err = s.database.Query(ctx,
				"select split_part(current_setting('server_version'), ' ', 1)")
		}
	}
	r.rows = tallyRows(services, quietFrom, faultFrom)
	return r, errors.Join(ctx.Err(), checkOnce(services))
}

// checkOnce returns an error for each service in which quorumlock ran a tick twice, even one that
// the table does not count. For another library, that is only a result.
func checkOnce(services []*service) (err error) {
	judged := map[string]string{quorumlock: started, once: committed, newScheduler: started}
	for _, s := range services {
		var runs ticktest.Record
		for _, e := range s.recorded() {
			if e.kind == judged[s.scheduler.library] {
				runs.Add(ticktest.Run{At: time.Unix(e.tick, 0)})
			}
		}
		var twice ticktest.Faults
		if runs.Once(&twice); len(twice) > 0 {
			err = errors.Join(err,
				fmt.Errorf("%s, %s: %d ticks ran twice", s.scheduler.name, s.fault, len(twice)))
		}
	}
	return err
}

// build compiles benchreplica, and returns the versions of its modules.
func build(ctx context.Context, program string) (versions map[string]string, err error) {
	cmd := exec.CommandContext(ctx, "go", "build", "-o", program,
		"github.com/quorumlock/quorumlock/integration/benchreplica")
	cmd.Env = append(os.Environ(), "GOTMPDIR="+filepath.Dir(program))
	if _, err := os.Stat("integration/go.mod"); err == nil {
		cmd.Dir = "integration"
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("building benchreplica: %w: %s", err, out)
	}
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return nil, err
	}
	versions = map[string]string{}
	for _, module := range info.Deps {
		versions[module.Path] = module.Version
	}
	return versions, nil
}

// each calls do concurrently for the services that have not failed, and records the errors.
func each(services []*service, do func(*service) error) {
	var wg sync.WaitGroup
	for _, s := range services {
		if s.err == nil {
			wg.Go(func() { s.err = do(s) })
		}
	}
	wg.Wait()
}

// awaitReports waits for the ticks after the faults, and then for quorumlock's reports and owed
// ticks. The other libraries report at once or never.
func awaitReports(ctx context.Context, services []*service, from int64) {
	// River stores that a job is complete a moment after the run.
	sleep.Until(ctx, time.Unix(from+faultTicks+3, 0))
	ctx, cancel := context.WithDeadline(ctx, time.Unix(from, 0).Add(reportTime))
	defer cancel()
	for ctx.Err() == nil && slices.ContainsFunc(services, func(s *service) bool {
		if s.err == nil && s.scheduler.library == once { // its ticks start in order
			return !slices.ContainsFunc(s.recorded(),
				func(e event) bool { return e.kind == started && e.tick >= from+faultTicks })
		}
		return s.err == nil && s.scheduler.library == quorumlock &&
			count(s.recorded(), from, faultTicks).Silent > 0
	}) {
		sleep.For(ctx, time.Second)
	}
}

// tallyRows returns a row for the quiet ticks of each scheduler, and then one for each service.
func tallyRows(services []*service, quietFrom, faultFrom int64) (rows []row) {
	for _, c := range compared {
		quiet := row{fault: noFault, scheduler: c.name}
		for _, s := range services {
			if s.scheduler == c && s.err == nil {
				quiet.add(count(s.recorded(), quietFrom, quietTicks))
			} else if s.scheduler == c {
				quiet.err = s.err
			}
		}
		if quiet.Ticks > 0 {
			quiet.err = nil
		}
		rows = append(rows, quiet)
	}
	for _, s := range services {
		rows = append(rows,
			row{s.fault, s.scheduler.name, s.err, count(s.recorded(), faultFrom, faultTicks)})
	}
	return rows
}
