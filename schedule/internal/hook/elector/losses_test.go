package elector_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// addCrontab adds a job whose runs take the given time.
func (e *election) addCrontab(c contender, text string, takes time.Duration) {
	_, err := c.NewJob(gocron.CronJob(text, true),
		gocron.NewTask(func(ctx context.Context) { clock.Sleep(ctx, takes) }))
	e.ok(err)
}

// joinUnlogged starts a leader whose lines are not in the election's log.
func (e *election) joinUnlogged() contender {
	logger := e.config.Logger
	e.config.Logger = slog.New(slog.DiscardHandler)
	defer func() { e.config.Logger = logger }()
	return e.joinAsWorker()
}

var warnedPeriod = regexp.MustCompile(`may not have run.* since=(\S+) until=(\S+)`)

// wantOnlyADoubtOf checks that the log has one warning, which is counted, and names the given tick.
func (e *election) wantOnlyADoubtOf(c contender, tick time.Duration) {
	e.Helper()
	e.wantDoubtsOf(c, 1)
	warnings := e.log.Lines("level=WARN")
	if len(warnings) != 1 || !warnedPeriod.MatchString(warnings[0]) {
		e.Fatalf("got %q, want one warning of a period", warnings)
	}
	period := warnedPeriod.FindStringSubmatch(warnings[0])
	due := e.began.Truncate(time.Minute).Add(tick).UTC().Format("2006-01-02T15:04:05.000Z")
	if due < period[1] || due > period[2] {
		e.Errorf("got %s, want a period that has %s", warnings[0], due)
	}
}

// The leader stops at 0:58, so the tick of 1:00 waits on the standby until about 1:08.
func TestATickThatALateStartHasCostHasOneWarning(t *testing.T) {
	t.Parallel()
	for event, stop := range map[string]func(*election, contender){
		"a crash": (*election).cut,
		"a deploy": func(e *election, leader contender) {
			e.ok(leader.StopJobs())
			time.Sleep(10 * time.Second)
			e.ok(leader.Close())
		},
	} {
		play := func(e *election, leader, standby contender) {
			e.sleepUntil(58 * time.Second)
			e.delay(100 * time.Millisecond)
			stop(e, leader)
			e.sleepUntil(4 * time.Minute)
			e.want(1, `level=INFO msg="schedule: tick started late"`)
			e.wantOnlyADoubtOf(standby, 63*time.Second)
		}
		inElection(t, event+", and another job finds no slot", func(e *election) {
			e.crontab("0 1 0 * * *")
			e.slots = gocron.LimitModeReschedule
			leader, standby := e.joinUnlogged(), e.join()
			_, err := standby.NewJob(gocron.CronJob("3 1 0 * * *", true),
				gocron.NewTask(func() { e.runs.Add(1) }))
			e.ok(err)
			play(e, leader, standby)
		})
		inEachElection(t, event+", and the same job is due twice", func(e *election) {
			e.crontab("0,3 1 * * * *")
			play(e, e.joinUnlogged(), e.join())
		})
	}
}

// The successor's Elector is older than the leader's last renewal, but its gocron misses the tick.
func TestACrashBeforeTheSuccessorsGocronStartsIsReported(t *testing.T) {
	t.Parallel()
	inElection(t, "after a setup of 20 s", func(e *election) {
		leader := e.joinUnlogged()
		e.sleepUntil(41 * time.Second)
		time.AfterFunc(17*time.Second, func() { e.cut(leader) })
		e.setup = 20 * time.Second
		successor := e.join()
		e.sleepUntil(110 * time.Second)
		e.want(0, "check the runs that it had in progress")
		e.wantOnlyADoubtOf(successor, time.Minute)
	})
}

// Three jobs of 1:00 take 70 s each, in one slot. Two more are due at 2:00. A deploy at 2:15 drops
// the queue, which still has a tick of 1:00.
func TestTheWarnedPeriodHasTheOldestTickOfADroppedQueue(t *testing.T) {
	t.Parallel()
	inElection(t, "with one slot", func(e *election) {
		e.crontab("0 0 12 * * *")
		e.slots = gocron.LimitModeWait
		leader, standby := e.joinUnlogged(), e.join()
		for _, c := range []contender{leader, standby} {
			for range 3 {
				e.addCrontab(c, "0 1 0 * * *", 70*time.Second)
			}
			for range 2 {
				e.addCrontab(c, "0 2 0 * * *", 0)
			}
		}
		e.sleepUntil(135 * time.Second)
		e.ok(errors.Join(leader.StopJobs(), leader.Close()))
		e.sleepUntil(4 * time.Minute)
		e.wantOnlyADoubtOf(standby, time.Minute)
	})
}

func TestAShutdownDuringTheDryRunCostsALoneReplicaNoTick(t *testing.T) {
	t.Parallel()
	inElection(t, "at 100 ms", func(e *election) {
		only := e.join()
		e.sleepUntil(59 * time.Second)
		e.delay(100 * time.Millisecond)
		e.sleepUntil(time.Minute + 50*time.Millisecond)
		e.ok(errors.Join(only.StopJobs(), only.Close()))
		e.want(1, "its task starts with a canceled context")
	})
}

// A full node renews the lease and accepts the dry run, so it does not count as failing.
func TestTheLogNamesTheFullNodesThatHaveCostATick(t *testing.T) {
	t.Parallel()
	inElection(t, "on the only replica", func(e *election) {
		var nodes []*fakenode.Node
		var links []redisnode.Node
		for i := range 3 {
			nodes = append(nodes, fakenode.New(fmt.Sprint("full-", i, ":6379")))
			links = append(links, nodes[i].Link())
		}
		client, err := redlock.New(wiring.On(e.config, links, clock.System{}))
		e.ok(err)
		defer client.Close()
		leader, err := schedule.NewElector(client, "cron")
		e.ok(err)
		defer leader.Close()
		setFull := func(full bool) {
			for _, n := range nodes {
				n.SetFull(full)
			}
		}
		e.sleepUntil(179 * time.Second)
		setFull(true)
		e.sleepUntil(3 * time.Minute)
		e.askFor(contender{Elector: leader}, 1, 0)()
		e.sleepUntil(5 * time.Minute)
		_ = leader.IsLeader(context.Background()) // this call does not wait
		setFull(false)
		if got := e.log.Lines("may not have run"); len(got) != 2 ||
			!strings.Contains(got[0], "out of memory") || !strings.Contains(got[1], "out of memory") {
			e.Errorf("got %q, want two warnings with the refusal", got)
		}
	})
}
