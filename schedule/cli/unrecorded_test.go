package cli

import (
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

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
		const notRun = "its schedule has that time, and no replica has run it"
		s.call("why", "pay", "04:00").want(s.T, exitOther, tick+"open: "+notRun+" yet;")
		s.call("jobs").wantNone(s.T, "nothing is recorded")

		s.sleepUntil("03:01:00")
		s.call("why", "pay", "04:00").want(s.T, exitOther, tick+notRun+";", unrecordedAdvice)
		s.call("why", "pay", "04:00", "-json").want(s.T, exitOther,
			`"time":"2000-01-01T03:00:00.000Z","fate":"missed"`)
		s.call("why", "pay", "03:59").want(s.T, exitOther, "Berlin): either no tick was due then")
		const line = "pay: nothing is recorded for 2000-01-01 03:00:00 UTC (04:00 CET), a later time of" +
			" its schedule: no replica has run it"
		s.call("jobs").want(s.T, exitOK, line, unrecordedAdvice)
		s.call("jobs").wantNone(s.T, `\(UTC\)`)
		s.call("jobs", "-status", "missed").want(s.T, exitOK, line)
		s.call("jobs", "-json").want(s.T, exitOK,
			`"unrecorded":{"job":"pay","time":"2000-01-01T03:00:00.000Z","fate":"missed"`)
		s.call("history", "pay").want(s.T, exitOther, line)
		s.call("rerun-all", "-since", "2h").want(s.T, exitOK, line)
		s.call("rerun-all", "-since", "30s").wantNone(s.T, "nothing is recorded")
		s.call("rerun-all", "-since", "2h", "-until", "1h").wantNone(s.T, "nothing is recorded")

		s.call("pause", "pay").want(s.T, exitOK)
		s.call("jobs").wantNone(s.T, "nothing is recorded")
	})
}

func TestADisabledRowAndAJobThatOwesTicksHaveNoUnrecordedTime(t *testing.T) {
	t.Parallel()
	idle := ledger.JobHistory{Schedule: "every day at 03:00", ScheduleSince: minute(0),
		ReadAt: minute(240)}
	disabled, owing := idle, idle
	disabled.Stopped = true
	owing.Owed.Ticks = 1
	for name, h := range map[string]ledger.JobHistory{
		"idle": idle, "disabled": disabled, "owing": owing,
	} {
		if tick, got := firstUnrecorded(h, time.Time{}); got != (name == "idle") {
			t.Errorf("%s: got %v and %t", name, tick.At, got)
		}
	}
}

func TestTheAdviceToRerunSaysThatItNeedsAReplica(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		job := syncJob
		job.err = errDiskFull
		web := s.running("web-1", job)
		s.sleepUntil("03:01:00")
		s.call("why", "sync", "03:00").want(s.T, exitOK, "before you rerun it: quorumlock rerun")
		web.stop()
		s.sleepUntil("03:11:00")
		s.call("why", "sync", "03:00").want(s.T, exitOK, "once a replica with the job is running: ")
	})
}

func TestWhyNamesAMissingTickBesideOneInAnotherZone(t *testing.T) {
	onStage(t, 1, func(s *stage) {
		web := s.running("web-1", sceneJob{name: "poll", crontab: "CRON_TZ=Etc/GMT+1 0 * * * *"})
		s.sleepUntil("03:30:00")
		s.call("why", "poll", "03:00").wantNone(s.T, "no tick is recorded")
		web.stop()
		s.sleepUntil("04:30:00")
		s.call("why", "poll", "03:00").want(s.T, exitOK, "03:00:00 UTC: succeeded",
			"no tick is recorded at 2000-01-01 04:00:00 UTC (2000-01-01 03:00:00 Etc/GMT+1): its schedule")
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
		s.call("why", "pay", "04:00").wantNone(s.T, "its schedule has that time")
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
		for _, p := range []*sceneReplica{web, other} {
			p.page("/?job=poll").want(s.T, exitOK, "04:00 | Succeeded, started at 04:30")
			p.page("/").want(s.T, exitOK, "Succeeded at 04:30 on web-1, took 0 ms, tick of 04:00")
		}

		web.stop() // the next process computes another start time
		web = s.start("web-3", halfHourJob(minute(370)))
		s.sleepUntil("06:15:00")
		web.page("/?job=poll").wantNone(s.T, `started [^|]* late\b`)
		web.stop()
		s.sleepUntil("07:12:00")
		s.call("jobs").want(s.T, exitOK, "poll: nothing is recorded for 2000-01-01 07:00:00 UTC")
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
		const line = "(04:00 CET), a later time of its schedule: it is unknown whether it ran"
		for command, want := range map[string]string{
			"why pay 04:00":       "Berlin): unknown: Redis has restarted",
			"why pay 04:00 -json": `"fate":"unknown"`,
			"history pay":         line,
			"jobs":                line,
			"jobs -json":          `"fate":"unknown"`,
			"rerun-all -since 2h": line,
		} {
			got := s.call(strings.Fields(command)...)
			got.want(s.T, got.status, want)
			got.wantNone(s.T, `"missed"|missed:|no replica (has run|ran)`)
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
		s.call("why", "pay", "04:00").want(s.T, exitOther, "no replica has run it")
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
