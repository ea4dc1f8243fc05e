package main

import (
	"errors"
	"testing"

	"github.com/quorumlock/quorumlock/schedule"
)

const everyMinute = "0 * * * * *"

func TestRequestsThatCannotSucceedAreRefusedAndLeaveNoRecord(t *testing.T) {
	withBilling(t, everyMinute, exactlyOnce, func(b *billing) {
		b.fail()
		b.until(2.5)
		b.call("run", "bill").want(b.T, exitHeld, "owes 2 ticks", "rerun bill 2000-01-01T00:01:00")
		b.call("rerun", "bill", "00:02").want(b.T, exitHeld, "must first commit or be given up")
		b.must(b.job.RunNow())
		b.until(2.6)
		h, err := schedule.ReadHistory(b.Context(), b.client(), "bill")
		if b.must(err); len(h.Ticks) != 2 || h.OwedTicks != 2 || !h.ExactlyOnce {
			b.Errorf("got %+v, want only the two owed ticks", h)
		}
		b.call("jobs", "-status", "failed").want(b.T, exitOK, "bill")
		b.skip(2)
		b.call("rerun", "bill", "00:01").want(b.T, exitHeld, "given up at", "no price")
		b.call("rerun", "bill", "00:02").want(b.T, exitHeld, "given up at")
		if got := b.call("rerun-all", "-since", "1h", "-status", "failed", "-json"); got.out != "" {
			b.Errorf("rerun-all offers %s", got.out)
		}
		b.call("run", "bill").want(b.T, exitOK, "started")
	})
}

func TestPauseAndResumeSayThatOwedTicksRun(t *testing.T) {
	withBilling(t, everyMinute, exactlyOnce, func(b *billing) {
		b.call("pause", "bill").want(b.T, exitOK, "only delays", "Scheduler.Skip")
		b.until(3.5)
		b.call("skip", "bill", "00:01").want(b.T, exitUsage, "status page")
		b.call("drop", "bill").want(b.T, exitOK, "To give up owed ticks")
		b.call("rerun", "bill", "00:01").want(b.T, exitOK, "started")
		b.until(3.6)
		b.wantJSON(exitOK, []string{"jobs"}, `"exactly_once":true`, `"owed_ticks":2`)
		b.call("resume", "bill").want(b.T, exitOK, "during the pause now run")

		b.stopReplica()
		b.options = nil
		b.startReplica()
		b.until(3.7)
		b.call("resume", "bill").want(b.T, exitOK, "are not caught up")
	})
}

func TestTicksThatNoReplicaHasListedAreNotMissed(t *testing.T) {
	withBilling(t, "* * * * * *", exactlyOnce, func(b *billing) {
		b.pause()
		b.until(3)
		b.call("why", "bill", "00:02:50").want(b.T, exitOther, "if a tick was due then: owed")
		b.skip(2.9)
		b.call("why", "bill", "00:02:50").want(b.T, exitOther, "if a tick was due then: given up")
		b.until(3.1)
		b.stopReplica()
		b.until(9)
		b.call("why", "bill", "00:08").want(b.T, exitOther, "will still run", "owes at least")
		if got := b.why(3.01); got.Owed {
			b.Errorf("got %v for a time between two listed ticks", got)
		}
	})
}

func TestOwedTicksAreReportedAgainAfterDataLoss(t *testing.T) {
	withBilling(t, "0 1,2 0 * * *", exactlyOnce, func(b *billing) {
		b.store.Fail(errors.New("refused"))
		b.until(3)
		for i := range 3 {
			b.nodes.Node(i).Stop()
			b.nodes.Node(i).StartEmpty()
		}
		b.until(8)
		b.call("why", "bill", "00:01").want(b.T, exitOK, "owes 2 ticks", "because the database fails")
	})
}

func TestABackfilledTickIsNotGivenUpOnceItsRecordIsPruned(t *testing.T) {
	withBilling(t, everyMinute, exactlyOnce, func(b *billing) {
		b.pause()
		b.until(1.5)
		b.skip(1)
		b.editCheckpoint(minute(0.5))
		b.call("resume", "bill")
		b.until(40)
		if got := b.why(1); got.Fate != schedule.FateUnknown {
			b.Errorf("got %v, want unknown", got)
		}
	})
}
