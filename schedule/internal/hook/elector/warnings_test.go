package elector_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/schedule"
)

func TestASchedulerThatOutlivesItsElectorWarnsOnce(t *testing.T) {
	t.Parallel()
	wantOnce := func(e *election, text string) {
		e.sleepUntil(200 * time.Second)
		if got := e.log.Lines(text); len(got) != 1 {
			e.Errorf("got %q, want one warning that %s", e.log.Lines("level=WARN"), text)
		}
	}
	startAgain := func(e *election) {
		c := e.join()
		e.ok(c.Close())
		e.ok(c.StopJobs())
		c.Start()
		wantOnce(e, "the Elector is closed")
	}
	inEachElection(t, "Start after Close", startAgain)
	inEachElection(t, "the client is closed", func(e *election) {
		e.ok(e.join().client.Close())
		wantOnce(e, "the client is closed, so no job runs")
	})
	inEachElection(t, "a tick during an exit is expected", func(e *election) {
		c := e.join()
		e.sleepUntil(58 * time.Second)
		e.ok(c.Close())
		e.sleepUntil(62 * time.Second)
		e.ok(c.StopJobs())
		e.sleepUntil(200 * time.Second)
		e.want(0, "")
	})
}

func TestTakeoverWarnsWithoutTheRestartGuard(t *testing.T) {
	t.Parallel()
	for warnings, opts := range []options{nil, {schedule.WithTakeover(30 * time.Second)}} {
		inElection(t, fmt.Sprint(len(opts), " options"), func(e *election) {
			e.opts, e.config.DisableRestartGuard = opts, true
			e.join()
			if got := e.log.Lines("WithTakeover takes over no tick"); len(got) != warnings {
				e.Errorf("got %q, want %d warnings", got, warnings)
			}
		})
	}
}

func TestACallbackThatKeepsTheNextCallWaitingIsNamed(t *testing.T) {
	t.Parallel()
	for name, endTerm := range map[string]func(*election, contender){
		"a lost lease": (*election).cut,
		"Resign":       func(e *election, c contender) { e.ok(c.Resign(e.Context())) },
		"Close":        func(e *election, c contender) { e.ok(c.Close()) },
	} {
		for _, c := range []struct {
			callTakes time.Duration
			warnings  int
		}{{0, 0}, {30 * time.Second, 0}, {5 * time.Minute, 1}} {
			inElection(t, fmt.Sprint(name, " and a call of ", c.callTakes), func(e *election) {
				e.opts = options{schedule.WithOnChange(func(leading bool) {
					if leading {
						time.Sleep(c.callTakes)
					}
				})}
				leader := e.join()
				e.opts = nil
				e.join()
				e.sleepUntil(40 * time.Second)
				endTerm(e, leader)
				e.sleepUntil(6 * time.Minute)
				if got := e.log.Lines("WithOnChange"); len(got) != c.warnings {
					e.Errorf("got %q, want %d warnings", got, c.warnings)
				}
			})
		}
	}
}

// doubts returns a replica's counter of possible losses.
func doubts(e *schedule.Elector) int { return int(sealed.Open(e).Doubts()) }

// wantDoubtsOf checks that the log has n warnings of a possible loss, and that they are counted.
func (e *election) wantDoubtsOf(c contender, n int) {
	e.Helper()
	if got := e.log.Lines("may not have run"); len(got) != n || doubts(c.Elector) != n {
		e.Errorf("got the counter %d and the warnings %q, want %d", doubts(c.Elector), got, n)
	}
}

func TestEachLostMomentHasOneWarningWhichIsCounted(t *testing.T) {
	t.Parallel()
	inElection(t, "three jobs, in two outages", func(e *election) {
		only := e.joinWithoutGocron()
		for i, at := range []time.Duration{time.Minute, 5 * time.Minute} {
			e.sleepUntil(at - 5*time.Second)
			e.cut(only)
			e.sleepUntil(at)
			e.askFor(only, 3, 0)()
			e.heal()
			e.sleepUntil(at + 3*time.Minute)
			e.wantDoubtsOf(only, i+1)
		}
	})
}

func TestAnExpiredLeaseHasOneWarning(t *testing.T) {
	t.Parallel()
	crash := func(e *election, leader contender) {
		e.sleepUntil(118 * time.Second)
		e.cut(leader)
	}
	inElection(t, "a crontab starts late", func(e *election) {
		leader, standby := e.joinUnlogged(), e.join()
		crash(e, leader)
		e.sleepUntil(170 * time.Second)
		e.want(2, `level=INFO msg="schedule: tick started late"`)
		e.wantDoubtsOf(standby, 1)
	})
	inElection(t, "a crontab is due again before its late start", func(e *election) {
		e.crontab("*/2 * * * * *")
		leader, standby := e.joinUnlogged(), e.join()
		crash(e, leader)
		e.sleepUntil(170 * time.Second)
		e.wantDoubtsOf(standby, 1)
	})
	inElection(t, "the leader has started only some jobs", func(e *election) {
		e.sleepUntil(2 * time.Second) // so that no renewal is due at 2:00
		leader, standby := e.joinUnlogged(), e.join()
		e.sleepUntil(120100 * time.Millisecond)
		e.cut(leader)
		e.sleepUntil(170 * time.Second)
		e.wantDoubtsOf(standby, 1)
		warning := e.log.Lines("may not have run")[0]
		since, err := time.Parse(time.RFC3339, warnedPeriod.FindStringSubmatch(warning)[1])
		if e.ok(err); since.Nanosecond() != 0 {
			e.Errorf("got %s, want a period that has the ticks of its whole first second", warning)
		}
	})
	inElection(t, "the successor starts after the tick", func(e *election) {
		crash(e, e.joinUnlogged())
		e.sleepUntil(121 * time.Second)
		successor := e.join()
		e.sleepUntil(170 * time.Second)
		e.wantDoubtsOf(successor, 1)
	})
	inElection(t, "a call does not wait, and the leader's lease is longer", func(e *election) {
		e.config.MaxTTL = time.Minute
		e.opts = options{schedule.WithLeaseTTL(time.Minute)}
		leader := e.joinUnlogged()
		e.opts = nil
		standby := e.joinWithoutGocron()
		crash(e, leader)
		e.sleepUntil(120 * time.Second)
		_ = standby.IsLeader(context.Background())
		e.sleepUntil(4 * time.Minute)
		e.wantOnlyADoubtOf(standby, 2*time.Minute)
	})
}

// An operator filters the log by the election's name.
func TestALostLeaseIsLoggedWithTheNameOfItsElection(t *testing.T) {
	t.Parallel()
	inElection(t, "the leader is cut off", func(e *election) {
		leader := e.join()
		e.sleepUntil(10 * time.Second)
		e.cut(leader)
		e.sleepUntil(40 * time.Second)
		got := e.log.Lines("schedule: lease lost")
		if len(got) != 1 || !strings.Contains(got[0], " name=cron ") {
			e.Errorf("got %q, want one line with name=cron", got)
		}
	})
}
