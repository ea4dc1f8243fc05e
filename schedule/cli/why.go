package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/ticktime"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/bulk"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/operate"
)

// why shows the status of the ticks that fit a time. If none fits, it names the nearest tick.
func (t *tool) why(ctx context.Context) error {
	s, err := newTickSearch(t.args)
	if err != nil {
		return err
	}
	c, err := t.client()
	if err != nil {
		return err
	}
	defer c.Close()
	t.survey(ctx, c)
	err = s.read(ctx, c)
	pause := pauseLineOf(s.history)
	defer t.showPause(s.job, pause)
	defer t.showOwed(s.job, s.history)
	defer t.showWaiting(s.job, s.history)
	ticks := s.fitting()
	for _, tick := range ticks {
		line := tickLineOf(s.job, tick)
		line.Pause = pause
		line.promiseLine = promiseLineOf(s.history)
		if zone := tick.At.Location(); zone != time.UTC {
			line.Zone = zone.String()
		}
		t.out.text("%s at %s: %s\n", printable(s.job), ticktime.WithZone(tick.At),
			printable(describeTick(tick)))
		t.out.object(line)
	}
	if len(ticks) == 1 && err == nil {
		if text := t.remedy(s.job, s.history, ticks[0]); text != "" {
			t.out.text("%s\n", text)
		}
	}
	switch {
	case err != nil:
		return err
	case len(ticks) > 0:
		t.out.text("%s", s.describeUnlisted())
		t.warnIfNoQuorum(ctx, c)
		return nil
	case s.isUnknownJob():
		return t.noHistoryError(ctx, c, s.job, s.history)
	}
	line, err := s.describeNoTick()
	line.Pause = pause
	line.promiseLine = promiseLineOf(s.history)
	t.out.object(line)
	if s.meanings[0].isUnexplained(s.history) {
		err = fmt.Errorf("%w\n%s", err, unrecordedAdvice)
	}
	return fmt.Errorf("%w%s", err, nextLine(t.missingVotes(ctx, c)))
}

// remedy returns the next step for a tick that did not succeed, with its command, or "". A pause is
// intended, and a job with WithExactlyOnce tries its ticks again by itself. Until Redis is
// ready after a restart, the status may be outdated, and no replica takes a rerun.
func (t *tool) remedy(job string, h ledger.JobHistory, tick ledger.TickStatus) string {
	run, isRunning := runInProgress(h)
	switch {
	case tick.Status == ledger.StatusSkipped && isRunning && run.Token < tick.Token:
		return fmt.Sprintf("The run of %s is still in progress on %s. If it hangs, cancel it: %s\n"+
			"If it goes on, restart that replica.",
			ticktime.UTC(run.At), printable(run.Replica), t.suggestOn("cancel", job))
	case h.ExactlyOnce, h.HasRunLock, h.Restored, tick.Status == ledger.StatusPaused:
		return ""
	case !tick.Status.IsRerunnable(), !bulk.IsEligible(tick):
		return ""
	case operate.HasMoved(h, tick.At) && spec.NewStored(h.Schedule, nil).ShowsItsTimes():
		return "The job's schedule no longer has that time. If the work is still needed, start a new" +
			" run, with the present time: " + t.suggestOn("run", job)
	}
	return tick.Remedy() + ": " + t.suggestOn("rerun", job, jsonTime(tick.At))
}
