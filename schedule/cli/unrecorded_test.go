package cli

import (
	"context"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	statuspage "github.com/quorumlock/quorumlock/schedule/status"
)

// berlinJob is due at 03:00 UTC.
var berlinJob = sceneJob{name: "pay", crontab: "CRON_TZ=Europe/Berlin 0 4 * * *"}

func onStage(t *testing.T, nodes int, test func(*stage)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(newStage(t, nodes)) })
}

// wantNone fails the test if the output matches a pattern.
func (r result) wantNone(t *testing.T, pattern string) {
	t.Helper()
	if found := regexp.MustCompile(pattern).FindString(r.out); found != "" {
		t.Errorf("got %q, want no match of %s in\n%s", found, pattern, r.out)
	}
}

// page returns the text of a page with all buttons.
func (p *sceneReplica) page(target string) result {
	page := p.handlers.Page(statuspage.WithControls(
		func(*http.Request, string, string) bool { return true }))
	return result{out: pageText(serve(page, target).Body.String())}
}

func TestAllCommandsShowATickForWhichNoReplicaWasUp(t *testing.T) {
	onStage(t, 3, func(s *stage) {
		s.running("web-1", berlinJob).stop()
		s.sleepUntil("03:00:10")
		const tick = `no tick of "pay" is recorded at 2000-01-01 03:00:00 UTC (2000-01-01 04:00:00` +
			" Europe/Berlin): "
		const notRun = "its stored schedule has that time, and no replica has taken it"
		s.call("why", "pay", "04:00").want(s.T, exitOther, tick+"open: "+notRun+" yet;")
		s.call("jobs").wantNone(s.T, "nothing is recorded")

		s.sleepUntil("03:01:00")
		s.call("why", "pay", "04:00").want(s.T, exitOther, tick+notRun+";", unrecordedAdvice)
		s.call("why", "pay", "04:00", "-json").want(s.T, exitOther,
			`"time":"2000-01-01T03:00:00.000Z","fate":"missed"`)
		s.call("why", "pay", "03:59").want(s.T, exitOther, "Berlin): either no tick was due then")
		const line = "pay: its stored schedule has 2000-01-01 03:00:00 UTC (04:00 CET), and nothing is" +
			" recorded for it"
		s.call("jobs").want(s.T, exitOK, line, unrecordedAdvice)
		s.call("jobs").wantNone(s.T, `\(UTC\)`)
		s.call("jobs", "-status", "missed").want(s.T, exitOK, line)
		s.call("jobs", "-json").want(s.T, exitOK, `"unrecorded":"2000-01-01T03:00:00.000Z"`)
		s.call("jobs", "-json").wantNone(s.T, "missed")
		s.call("history", "pay").want(s.T, exitOther, line)
		s.call("rerun-all", "-since", "2h").want(s.T, exitOK, line)
		s.call("rerun-all", "-since", "30s").wantNone(s.T, "nothing is recorded")
		s.call("rerun-all", "-since", "2h", "-until", "1h").wantNone(s.T, "nothing is recorded")

		s.call("pause", "pay").want(s.T, exitOK)
		s.call("jobs").wantNone(s.T, "nothing is recorded")
	})
}

func TestOnlyAnUnexplainedTimeIsUnrecorded(t *testing.T) {
	t.Parallel()
	const first, second = "has 2000-01-01 03:00:00 UTC", "has 2000-01-01 05:00:00 UTC"
	const local = "every day at 03:00, local time (+00:00 in January)"
	const until = ", until 2000-01-01T01:00:00Z"
	type job = ledger.JobHistory
	paused := func(j *job) { j.Pause.Since, j.Pause.Until = 1, minute(200).UnixMilli() }
	for name, c := range map[string]struct {
		edit func(*job)
		seen time.Time
		want string
	}{
		"idle":              {func(*job) {}, minute(180.1), first},
		"announced since":   {func(*job) {}, minute(181), second},
		"pause has ended":   {paused, minute(0), second},
		"disabled":          {func(j *job) { j.Stopped = true }, minute(0), ""},
		"exactly once":      {func(j *job) { j.ExactlyOnce = true }, minute(0), ""},
		"no times, silent":  {func(j *job) { j.Schedule = local }, minute(0), "announced the job since"},
		"no times, healthy": {func(j *job) { j.Schedule = local }, minute(270), ""},
		"ended":             {func(j *job) { j.Schedule += until }, minute(0), ""},
	} {
		j := job{Schedule: "every day at 03:00 and 05:00", ScheduleSince: minute(0),
			Grace: 30 * time.Second, ReadAt: minute(360)}
		c.edit(&j)
		_, got := findUnrecorded("pay", j, c.seen, time.Time{})
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestWhyNamesAMissingTickBesideOneInAnotherZone(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		web := s.running("web-1", sceneJob{name: "poll", crontab: "CRON_TZ=Etc/GMT+1 0 * * * *"})
		s.sleepUntil("03:30:00")
		s.call("why", "poll", "03:00").wantNone(s.T, "no tick is recorded")
		web.stop()
		s.sleepUntil("04:30:00")
		s.call("why", "poll", "03:00").want(s.T, exitOK, "03:00:00 UTC: succeeded",
			"no tick is recorded at 2000-01-01 04:00:00 UTC (2000-01-01 03:00:00 Etc/GMT+1): its stored")
	})
}

func TestANewScheduleHasNoUnrecordedTimeInThePast(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		web := s.running("web-1", sceneJob{name: "pay", crontab: "0 3 * * *"})
		s.sleepUntil("05:00:00")
		web.stop()
		s.start("web-2", sceneJob{name: "pay", crontab: "0 4 * * *"})
		s.sleepUntil("05:05:00")
		s.call("jobs").wantNone(s.T, "nothing is recorded")
		s.call("why", "pay", "04:00").wantNone(s.T, "schedule has that time")
	})
}

// halfHourJob runs every hour, 30 minutes after the time of each tick.
func halfHourJob(start time.Time) sceneJob {
	return sceneJob{name: "poll", every: time.Hour,
		options: []gocron.JobOption{gocron.WithStartAt(gocron.WithStartDateTime(start))}}
}

func TestAPunctualRunOfAnIntervalWithAStartTimeIsNeitherLateNorMissing(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		web, other := s.running("web-1", halfHourJob(minute(210))), s.start("web-2", syncJob)
		s.sleepUntil("05:20:00")
		s.call("jobs").wantNone(s.T, `nothing is recorded|\blate\b`)
		s.call("why", "poll", "05:00").want(s.T, exitOther, "unless a start time makes it due later")
		s.call("why", "poll", "05:00").wantNone(s.T, "Either no replica")
		for _, p := range []*sceneReplica{web, other} {
			p.page("/?job=poll").want(s.T, exitOK, "04:00 | Succeeded, started at 04:30")
			p.page("/").want(s.T, exitOK, "Succeeded at 04:30 on web-1, took 0 ms, tick of 04:00")
		}

		web.stop() // the next process computes another start time
		web = s.start("web-3", halfHourJob(minute(370)))
		s.sleepUntil("06:15:00")
		web.page("/?job=poll").wantNone(s.T, `started [^|]* late\b`)
		web.stop()
		s.sleepUntil("07:59:00") // a deploy may have moved the phase again
		s.call("jobs").wantNone(s.T, "nothing is recorded")
		s.sleepUntil("08:01:00")
		s.call("jobs").want(s.T, exitOK, "poll: its stored schedule has 2000-01-01 07:00:00 UTC")
	})
}

func TestAMissedTickOfAnHourlyCrontabIsOpenOnlyWithinGrace(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		s.running("web-1", sceneJob{name: "pay", crontab: "0 * * * *"}).stop()
		s.sleepUntil("03:50:00")
		s.call("why", "pay", "03:00").want(s.T, exitOther, "it is missed, unless")
		s.call("why", "pay", "03:00", "-json").wantNone(s.T, `"open"`)
	})
}

func TestAScheduleThatHidesItsTimesIsNotSaidToLackATick(t *testing.T) {
	t.Parallel()
	const zone = ", local time (+00:00 in January)"
	for former, present := range map[string]string{
		"every day at 03:00" + zone: "every day at 03:00 and 15:00" + zone,
		"every 2 days at 03:00":     "every 2 days at 03:00 and 15:00",
	} {
		h := ledger.JobHistory{Schedule: present,
			Former: []jobscript.FormerSchedule{{Until: minute(200).UnixMilli(), Description: former}}}
		failed := ledger.TickStatus{At: minute(180), Status: ledger.StatusFailed, Token: 1}
		if got := new(tool).remedy("pay", h, failed); !strings.Contains(got, " rerun pay ") {
			t.Errorf("%s: got %q, want the command that reruns the tick", present, got)
		}
	}
}

func TestATickThatIsLostInASnapshotIsUnknownAfterItsRestore(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		job := sceneJob{name: "pay", crontab: "0 3 * * *", takes: 2 * time.Minute}
		crashed := s.running("web-1", job)
		s.sleepUntil("03:01:00")
		crashed.kill()
		web := s.start("web-2", job)
		s.sleepUntil("03:05:00")
		beforeRerun := s.nodes[0].Snapshot()
		s.call("rerun", "pay", "03:00").want(s.T, exitOK)
		s.sleepUntil("03:10:00")
		web.stop()
		s.nodes[0].RestartFromSnapshot(beforeRerun)
		s.call("why", "pay", "03:00", "-json").wantNone(s.T, `"fate":"lost"`)
	})
}

func TestAHungRunUnderWithConcurrencyGetsTheAdviceToCancel(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		web, end := &sceneReplica{name: "web-1"}, make(chan struct{})
		client := s.connect(web)
		defer client.Close()
		scheduler, err := schedule.New(client, schedule.WithConcurrency(4))
		s.must(err)
		defer scheduler.Shutdown(s.Context())
		defer close(end)
		_, err = scheduler.Add("sync", gocron.CronJob("* * * * *", false),
			func(context.Context, schedule.Tick) error { <-end; return nil })
		s.must(err)
		scheduler.Start()
		s.sleepUntil("03:15:00")
		if log := web.log.String(); !strings.Contains(log, "quorumlock cancel") {
			s.Errorf("got the log\n%s\nwant the advice to cancel the run", log)
		}
	})
}

// restoreAfterARun restarts most nodes from snapshots that lack the run of 03:00.
func restoreAfterARun(s *stage) {
	web := s.running("web-1", berlinJob)
	var snapshots []*fakenode.Snapshot
	for _, n := range s.nodes {
		snapshots = append(snapshots, n.Snapshot())
	}
	s.sleepUntil("03:10:00")
	web.stop()
	for i, n := range s.nodes {
		n.RestartFromSnapshot(snapshots[i])
	}
	s.sleepUntil("03:20:00")
}

func TestNoCommandCallsATickMissedAfterARestore(t *testing.T) {
	onStage(t, 3, func(s *stage) {
		restoreAfterARun(s)
		const line = "(04:00 CET), and nothing is recorded for it"
		for command, want := range map[string]string{
			"why pay 04:00":       "Berlin): unknown: Redis has restarted",
			"why pay 04:00 -json": `"fate":"unknown"`,
			"history pay":         line,
			"jobs":                line,
			"jobs -json":          `"unrecorded":"2000`,
			"rerun-all -since 2h": line,
		} {
			got := s.call(strings.Fields(command)...)
			got.want(s.T, got.status, want)
			got.wantNone(s.T, `"missed"|missed:|no replica (has run|has taken|ran)`)
		}
	})
}

// The snapshot shows a run without a result. An ordinary client then admits the node.
func TestARunFromASnapshotIsUnknownUntilRedisIsReady(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		web := s.running("web-1", reportJob)
		s.sleepUntil("03:01:00")
		snapshot := s.nodes[0].Snapshot()
		s.sleepUntil("03:10:00")
		web.stop()
		s.nodes[0].RestartFromSnapshot(snapshot)
		s.sleepUntil("03:20:00")
		s.call("why", reportJob.name, "03:00").want(s.T, exitOK, "unknown: Redis has restarted")

		c := s.connect(&sceneReplica{name: "api"})
		defer c.Close()
		c.Nodes(s.Context())
		s.call("why", reportJob.name, "03:00", "-json").want(s.T, exitOK, `"fate":"unknown"`)
		s.sleepUntil("03:25:00")
		s.call("why", reportJob.name, "03:00").wantNone(s.T, "Redis has restarted")
	})
}

func TestWhyWaitsForASilentNodeInOnlyOneSurvey(t *testing.T) {
	onStage(t, 3, func(s *stage) {
		web := s.running("web-1", berlinJob)
		s.sleepUntil("03:05:00")
		web.stop()
		s.nodes[2].Faults().Partition(true)
		began := time.Now()
		s.call("-timeout", "1s", "why", "pay", "04:00").want(s.T, exitOK, "succeeded")
		if took := time.Since(began); took > 3500*time.Millisecond {
			s.Errorf("got %v, want one timeout of 1s for the survey, and one for each of two reads", took)
		}
	})
}

func TestWhyOfANewClientCallsNoTickMissedAfterARestore(t *testing.T) {
	onStage(t, 3, func(s *stage) {
		restoreAfterARun(s)
		cfg, _ := s.wire(redlock.Config{Logger: slog.New(slog.DiscardHandler)})
		c, err := redlock.New(cfg)
		s.must(err)
		defer c.Close()
		got, err := schedule.Why(s.Context(), c, "pay", minute(180))
		if got.Fate != schedule.FateUnknown || err != nil {
			s.Errorf("got %v and %v, want an unknown status", got, err)
		}
	})
}

func TestAServiceWithoutTheRestartGuardIsNotTakenForRestored(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		s.running("web-1", berlinJob).stop()
		s.nodes[0].Delete("ql:node") // such a service never writes it
		s.sleepUntil("03:20:00")
		s.call("why", "pay", "04:00").want(s.T, exitOther, "no replica has taken it")
	})
}

func TestNoTextSuggestsTheRerunOfATickOfAFormerSchedule(t *testing.T) {
	for name, deploy := range map[string]string{"missed": "02:55:00", "failed": "03:05:00"} {
		t.Run(name, func(t *testing.T) {
			onStage(t, 1, func(s *stage) {
				job := failingJob
				old := s.running("web-1", job)
				s.sleepUntil(deploy)
				old.stop()
				s.sleepUntil("03:10:00")
				old = s.start("web-2", job)
				s.sleepUntil("03:15:00")
				s.call("why", job.name, "03:00").want(s.T, exitOK, name, "quorumlock rerun")
				old.page("/?job=daily+report").want(s.T, exitOK, "[Rerun]")
				old.stop()
				job.crontab = "0 5 * * *"
				web := s.start("web-3", job)
				s.sleepUntil("03:20:00")
				s.call("why", job.name, "03:00").wantNone(s.T, "quorumlock rerun")
				s.call("history", job.name).wantNone(s.T, "quorumlock rerun")
				web.page("/").wantNone(s.T, "(?i)rerun")
				web.page("/?job=daily+report").wantNone(s.T, `\[Rerun|rerun it`)
			})
		})
	}
}

// The old replica still runs its tick after the new one has stored another schedule.
func TestNoTextSuggestsTheRerunOfAFormerTickFromARollingDeploy(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		job := failingJob
		old := s.running("web-1", job)
		s.sleepUntil("02:59:50")
		job.crontab = "0 5 * * *"
		s.start("web-2", job)
		s.sleepUntil("03:00:10")
		old.stop()
		s.sleepUntil("03:05:00")
		got := s.call("why", job.name, "03:00")
		got.want(s.T, exitOK, "failed on web-1", "no longer has that time",
			"quorumlock run 'daily report'")
		got.wantNone(s.T, "quorumlock rerun")
	})
}

func TestThePageGivesEachTimeOfAJobInItsZoneToo(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		job := berlinJob
		job.err = failingJob.err
		web, other := s.running("web-1", job), s.start("web-2", syncJob)
		s.sleepUntil("03:05:00")
		const both = "03:00 (04:00 CET)"
		for _, p := range []*sceneReplica{web, other} {
			p.page("/").want(s.T, exitOK, "pay failed at "+both, "Failed at "+both)
			p.page("/?job=pay").want(s.T, exitOK, "It failed at "+both, both+" | Failed")
			p.page("/?job=pay&do=rerun&at=2000-01-01T03:00:00Z").want(s.T, exitOK, "was due at "+both)
		}
		web.page("/?job=pay").want(s.T, exitOK, "Next: tomorrow 03:00 (tomorrow 04:00 CET)",
			"Rerun the tick of "+both)
		other.page("/?job=sync").wantNone(s.T, `\d\d \(`)
	})
}
