package elector_test

import (
	"fmt"
	"testing"
	"time"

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
