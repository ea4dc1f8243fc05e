package elector_test

import (
	"testing"
	"time"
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
	inElection(t, "Start after Close, as a locker", func(e *election) {
		e.locker = true
		startAgain(e)
	})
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
	inEachElection(t, "no guard", func(e *election) {
		e.config.DisableRestartGuard = true
		e.join()
		if got := e.log.Lines("WithTakeover takes over no tick"); len(got) != len(e.opts) {
			e.Errorf("got %q, want %d warnings", got, len(e.opts))
		}
	})
}
