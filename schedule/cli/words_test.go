package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	statuspage "github.com/quorumlock/quorumlock/schedule/status"
)

// words has a regular expression for what each place says at 04:00 about the tick of 03:00 UTC of
// the job "pay". TICK stands for that time as the page gives it.
type words struct {
	status  ledger.Status // in JSON
	log     string        // in a line with the tick's time, of any replica; "" if none is expected
	command string        // the tick's status in why, in history and in jobs
	list    string        // the job's row on the page
	detail  string        // the tick's row on the job's page
	metrics string        // names without quorumlock_job_, each with its value
}

// nights has a scene for each status of a tick, and for each way to it that has its own words.
// TestAllReadersAgreeOnEachStateOfATick has the further states of a Scheduler's ticks.
var nights = map[string]struct {
	play func(*night)
	words
}{
	"succeeded": {(*night).begin, words{ledger.StatusDone,
		"run succeeded", "succeeded: ran on web-1 for 2m0s( {2}|$)",
		"Succeeded at TICK on web-1", `Succeeded \| web-1`, "failures 0"}},
	"failed": {(*night).fail, words{ledger.StatusFailed,
		"run failed.*disk full", "failed on web-1 after 2m0s: disk full",
		"Failed at TICK on web-1", `Failed disk full \| web-1`, "failures 1"}},
	"running": {(*night).hang, words{ledger.StatusRunning,
		"", "running on web-1",
		"Running for .* on web-1, due TICK", `Running \| web-1`, "failures 0, running 1"}},
	"no result": {(*night).skipInAListener, words{ledger.StatusTaken,
		"", "no result: ran on web-1",
		"No result at TICK on web-1", "No result", "failures 0"}},
	"interrupted by a deploy": {(*night).deploy, words{ledger.StatusFailed,
		"tick lost.*interrupted", "failed on web-1 after 1m0s: the run was interrupted",
		"Failed at TICK on web-1.*interrupted", `Failed \(interrupted\)`, "failures 1"}},
	"interrupted by a crash": {(*night).crash, words{ledger.StatusLost,
		"tick lost.*web-1 ", "lost: began on web-1, but that replica crashed.*interrupted",
		"Lost at TICK on web-1, interrupted", `Lost \(interrupted\).*web-1 crashed`, "failures 1"}},
	"crashed before a node restarts": {(*night).crashAndRestartANode, words{ledger.StatusLost,
		"tick lost.*web-1 ", "lost: began on web-1, but that replica crashed.*interrupted",
		"Lost at TICK on web-1, interrupted", `Lost \(interrupted\).*web-1 crashed`, "failures 1"}},
	"interrupted in a pause": {(*night).deployInAPause, words{ledger.StatusOpen,
		"run interrupted", "interrupted: began on web-1",
		"Interrupted, started at TICK on web-1", "Interrupted", "failures 0, paused 1"}},
	"repeated": {(*night).repeat, words{ledger.StatusDone,
		"repeating an unfinished run.*interrupted",
		`succeeded: ran on web-2, attempt 2.*began \S+ 03:0`,
		"Succeeded at 03:0.* on web-2.*due TICK", "Succeeded, attempt 2, started .* late",
		"failures 0"}},
	"skipped": {(*night).overlap, words{ledger.StatusSkipped,
		"tick skipped", "skipped: the previous run was still in progress",
		"Skipped at TICK", "Skipped A manual run or a rerun was in progress", "failures 1, skipped 1"}},
	"paused": {(*night).pause, words{ledger.StatusPaused,
		"tick paused", "paused: no replica ran it",
		"Paused at TICK", "Paused The job was paused", "failures 0, paused 1"}},
	"missed": {(*night).outage, words{ledger.StatusMissed,
		"tick missed", "missed: no replica ran it",
		"Missed at TICK no replica ran it", "Missed No replica ran the tick", "failures 1"}},
	"waiting": {(*night).catchUpInAPause, words{ledger.StatusMissed,
		"", "waiting for its catch-up run",
		"Waiting at TICK", "Waiting for catch-up", "failures 0, paused 1"}},
	"dropped": {(*night).drop, words{ledger.StatusMissed,
		"tick missed", "dropped by .*: it was missed",
		"Dropped at TICK", "Dropped The tick was missed", "failures 0"}},
	"caught up": {(*night).catchUp, words{ledger.StatusDone,
		"catching up", `succeeded: ran on web-2 .*began \S+ 03:3\d:\d\d UTC, 3\dm\w+ after`,
		"Succeeded at 03:3.* on web-2.*due TICK", `Succeeded, started 3\d min.* late`, "failures 0"}},
	"rerun": {(*night).rerun, words{ledger.StatusDone,
		"run that an operator requested", `rerun: succeeded: ran on web-2 .*began \S+ 03:40`,
		"Succeeded at 03:40.* rerun on web-2.*due TICK", "Succeeded, started at 03:40.* rerun",
		"failures 0"}},
	"run again": {(*night).runAgain, words{ledger.StatusDone,
		"run that an operator requested", `rerun: succeeded: ran on web-1, attempt 2.*began \S+ 03:40`,
		"Succeeded at 03:40.* rerun on web-1.*due TICK",
		"Succeeded, attempt 2, started at 03:40.* rerun", "failures 0"}},
	"lost with Redis": {(*night).loseRedis, words{ledger.StatusLost,
		"tick lost.*restart", "lost: Redis restarted.*unknown whether it ran",
		"Lost at TICK", "Lost Redis restarted.*unknown whether the tick ran", "failures 1"}},
	"given up": {(*night).giveUp, words{ledger.StatusGivenUp,
		"run failed", `given up at \S+ 03:30.*failed on web-1: disk full`,
		"Given up at 03:30.*due TICK", "Given up at 03:30.*disk full", "failures 0, owed_ticks 0"}},
}

func TestEachPlaceHasItsWordsForEachStatus(t *testing.T) {
	t.Parallel()
	for name, scene := range nights {
		for _, zone := range []nightZone{
			{"UTC", "0 3 * * *", "03:00", "", ""},
			{"Berlin", berlinJob.crontab, "04:00", " (04:00 CET)", " (2000-01-01 04:00:00 Europe/Berlin)"},
		} {
			t.Run(name+"/"+zone.name, func(t *testing.T) {
				onStage(t, 3, func(s *stage) {
					s.logLevel = slog.LevelDebug
					n := &night{stage: s,
						job: sceneJob{name: "pay", crontab: zone.crontab, takes: 2 * time.Minute}}
					scene.play(n)
					s.sleepUntil("04:00:00")
					n.wantWords(scene.words, zone)
				})
			})
		}
	}
}

// A nightZone is a way to schedule the tick, with what follows its time in tables and in why.
type nightZone struct{ name, crontab, clock, short, long string }

func (n *night) wantWords(want words, zone nightZone) {
	match := func(place, text, pattern string) {
		pattern = strings.ReplaceAll(pattern, "TICK", regexp.QuoteMeta("03:00"+zone.short))
		if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
			n.Errorf("%s: want a match of %s in\n%s", place, pattern, text)
		}
	}
	if want.log != "" {
		match("log", n.linesAboutTheTick(), want.log)
	}
	const tick = "2000-01-01 03:00:00 UTC"
	match("why", n.call("why", "pay", zone.clock).out,
		"^pay at "+regexp.QuoteMeta(tick+zone.long)+": "+want.command)
	inTable := regexp.QuoteMeta(tick+zone.short) + ` +(\[paused\] )?` + want.command
	match("history", n.call("history", "pay").out, inTable)
	match("jobs", n.call("jobs").out, inTable)
	for _, args := range [][]string{{"why", "pay", zone.clock}, {"history", "pay"}, {"jobs"}} {
		match(args[0]+" -json", n.call(append(args, "-json")...).out,
			fmt.Sprintf(`"time":"2000-01-01T03:00:00.000Z","fate":"%v"`, want.status))
	}
	match("list of jobs", pageText(serve(n.page, "/").Body.String()), `^pay .*\| `+want.list)
	match("job's page", pageText(serve(n.page, "/?job=pay").Body.String()), `^TICK \| `+want.detail)
	for sample := range strings.SplitSeq(want.metrics, ", ") {
		name, value, _ := strings.Cut(sample, " ")
		match("metrics", serve(n.metrics, "/").Body.String(),
			"^quorumlock_job_"+name+`\{.*\} `+value+"$")
	}
}

// A night is a scene with one job. Its methods play it, up to 04:00 at most.
type night struct {
	*stage
	job           sceneJob
	web           *sceneReplica // the newest replica
	page, metrics http.Handler  // of that replica
}

var errDiskFull = errors.New("disk full")

func (n *night) linesAboutTheTick() (lines string) {
	for _, p := range n.replicas {
		for line := range strings.Lines(p.log.String()) {
			if !p.killed && strings.Contains(line, "2000-01-01T03:00:00") {
				lines += line
			}
		}
	}
	return lines
}

func (n *night) startAt(timeOfDay, name string) {
	n.sleepUntil(timeOfDay)
	n.web = n.start(name, n.job)
	n.page, n.metrics = n.web.handlers.Page(), n.web.handlers.Metrics()
}

func (n *night) callAt(timeOfDay string, args ...string) {
	n.sleepUntil(timeOfDay)
	n.call(args...).want(n.T, exitOK)
}

func (n *night) with(option gocron.JobOption) { n.job.options = []gocron.JobOption{option} }

func (n *night) begin() { n.startAt("02:51:00", "web-1") }
func (n *night) fail()  { n.job.err = errDiskFull; n.begin() }
func (n *night) hang()  { n.job.takes = 3 * time.Hour; n.begin() }
func (n *night) pause() { n.begin(); n.callAt("02:55:00", "pause", "pay") }

func (n *night) overlap() { n.begin(); n.callAt("02:59:00", "run", "pay") }

func (n *night) skipInAListener() {
	skip := func(uuid.UUID, string) error { return errDiskFull }
	n.with(gocron.WithEventListeners(gocron.BeforeJobRunsSkipIfBeforeFuncErrors(skip)))
	n.begin()
}

// replaceInTheRun ends the replica after a minute of its run, and starts another.
func (n *night) replaceInTheRun(end func()) {
	n.sleepUntil("03:01:00.01")
	end()
	n.startAt("03:01:10", "web-2")
}

func (n *night) deploy() { n.begin(); n.replaceInTheRun(n.web.stop) }
func (n *night) crash()  { n.begin(); n.replaceInTheRun(n.web.kill) }
func (n *night) repeat() { n.with(schedule.RepeatUnfinished(true)); n.deploy() }

func (n *night) deployInAPause() {
	n.with(schedule.RepeatUnfinished(true))
	n.begin()
	n.callAt("03:00:30", "pause", "pay")
	n.replaceInTheRun(n.web.stop)
}

// crashAndRestartANode leaves the record of the run on only one node.
func (n *night) crashAndRestartANode() {
	n.begin()
	n.sleepUntil("02:59:00")
	n.web.links[2].Faults().Partition(true)
	n.replaceInTheRun(n.web.kill)
	n.sleepUntil("03:30:00")
	n.nodes[0].RestartEmpty()
}

func (n *night) outage() {
	n.begin()
	n.sleepUntil("02:58:00")
	n.web.stop()
	n.startAt("03:30:00", "web-2")
}

func (n *night) catchUp() { n.with(schedule.CatchUpMissed(6 * time.Hour)); n.outage() }
func (n *night) rerun()   { n.outage(); n.callAt("03:40:00", "rerun", "pay", "03:00 UTC") }
func (n *night) drop()    { n.catchUpInAPause(); n.callAt("03:40:00", "drop", "pay") }

func (n *night) runAgain() {
	n.begin()
	n.callAt("03:40:00", "rerun", "-succeeded", "pay", "03:00 UTC")
}

func (n *night) catchUpInAPause() {
	n.with(schedule.CatchUpMissed(6 * time.Hour))
	n.begin()
	n.sleepUntil("02:58:00")
	n.web.stop()
	n.callAt("03:20:00", "pause", "pay")
	n.startAt("03:30:00", "web-2")
}

func (n *night) loseRedis() {
	n.begin()
	n.sleepUntil("02:58:00")
	for _, node := range n.nodes {
		node.Faults().Down(true)
	}
	n.sleepUntil("03:30:00")
	for _, node := range n.nodes {
		node.RestartEmpty()
		node.Faults().Down(false)
	}
}

// giveUp needs a Scheduler, because only a job with WithExactlyOnce owes ticks.
func (n *night) giveUp() {
	n.web = &sceneReplica{name: "web-1"}
	n.replicas = append(n.replicas, n.web)
	client := n.connect(n.web)
	s, err := schedule.New(client, schedule.WithLocation(time.UTC),
		schedule.WithCheckpoints(checkpointtest.New()))
	n.must(err)
	n.Cleanup(func() { n.must(errors.Join(s.Shutdown(context.Background()), client.Close())) })
	_, err = s.Add("pay", n.job.definition(),
		func(context.Context, schedule.Tick) error { return errDiskFull }, schedule.WithExactlyOnce())
	n.must(err)
	s.Start()
	n.page, n.metrics = statuspage.Page(s), statuspage.Metrics(s)
	n.sleepUntil("03:30:00")
	n.must(s.Skip(n.Context(), "pay", minute(180)))
}
