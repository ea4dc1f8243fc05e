package once

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

const day = 24 * 60

// minute returns a time in minutes after the start of the year 2000.
func minute(n int) time.Time { return time.Date(2000, 1, 1, 0, n, 0, 0, time.UTC) }

func specOf(t *testing.T, when gocron.JobDefinition) spec.Spec {
	t.Helper()
	sp, err := spec.New(when, time.UTC, minute(-100*day), spec.Bounds{})
	if err != nil {
		t.Fatal(err)
	}
	return sp
}

func plain(at int, status ledger.Status) ledger.Run {
	return ledger.Run{At: minute(at), Status: status}
}

// Unless a case changes it, the job ticks every ten minutes, is done through minute 10, and was
// added at minute 35. It is now minute 45.
func TestDecide(t *testing.T) {
	t.Parallel()
	const done, failed, skipped = ledger.StatusDone, ledger.StatusFailed, ledger.StatusSkipped
	failedAttempt, manual := plain(20, failed), plain(25, done)
	failedAttempt.HasCheckpoint = true
	manual.Manual = true
	stored := func(done, next time.Time) func(*facts) {
		return func(f *facts) { f.checkpoint = Checkpoint{done, next} }
	}
	ran := func(delay time.Duration, runs ...ledger.Run) func(*facts) {
		return func(f *facts) { f.plan.delay, f.runs = delay, runs }
	}
	tried := func(at, retryAt int) func(*facts) {
		return func(f *facts) { f.attempts = attempts{at: minute(at), retryAt: minute(retryAt)} }
	}
	committed, failedLater := plain(30, done), plain(30, failed)
	committed.HasCheckpoint = true
	failedLater.HasCheckpoint = true
	all := func(changes ...func(*facts)) func(*facts) {
		return func(f *facts) {
			for _, change := range changes {
				change(f)
			}
		}
	}
	since := func(at int) func(*facts) { return func(f *facts) { f.plan.since = minute(at) } }
	enabled := func(at int) func(*facts) { return func(f *facts) { f.plan.enabled = minute(at) } }
	stop := func(at int) func(*facts) {
		return func(f *facts) { f.plan.spec.Bounds.StopAt = minute(at) }
	}
	// was gives the row a former schedule, whose edit this replica has seen.
	was := func(minutes time.Duration, stop time.Time) func(*facts) {
		former := plan{spec: specOf(t, gocron.DurationJob(minutes*time.Minute)), since: minute(1)}
		former.spec.Bounds.StopAt = stop
		return func(f *facts) { f.plan.former = &former }
	}
	ended := stored(minute(10), gocronx.Never)
	moves := func(a action, done, next int) decision {
		return decision{a, minute(next), Checkpoint{minute(done), minute(next)}}
	}
	do := func(a action, at int) decision { return decision{action: a, at: minute(at)} }
	adopts := func(through int) decision {
		return decision{adopt, minute(20), Checkpoint{minute(through).Add(ms), minute(through + 10)}}
	}
	for name, c := range map[string]struct {
		change func(*facts)
		want   decision
	}{
		"the oldest tick runs first": {ran(0), do(run, 20)},
		"a backlog has no age limit": {stored(minute(-90*day-10), minute(-90*day)), do(run, -90*day)},
		"nothing is due":             {stored(minute(40), minute(50)), do(rest, 50)},
		"a spread delays the tick":   {ran(26 * time.Minute), do(rest, 20)},
		"a spread keeps the tick":    {ran(25 * time.Minute), do(run, 20)},
		"paused":                     {func(f *facts) { f.paused = true }, do(awaitResume, 20)},
		"the nodes are far ahead":    {func(f *facts) { f.localNow = minute(18) }, do(awaitClock, 20)},
		"the nodes are a bit ahead":  {func(f *facts) { f.localNow = minute(19) }, do(run, 20)},
		"in a backoff":               {tried(20, 46), do(backOff, 20)},
		"after a backoff":            {tried(20, 45), do(run, 20)},
		"another tick's backoff":     {tried(10, 46), do(run, 20)},
		"new times keep a backlog":   {stored(minute(3), minute(23)), do(run, 30)},
		"new times do not reach back": {stored(minute(3), minute(63)),
			decision{setNext, minute(40), Checkpoint{minute(3), minute(40)}}},
		"an operator has skipped a tick": {stored(minute(20).Add(ms), minute(20)),
			decision{setNext, minute(30), Checkpoint{minute(20).Add(ms), minute(30)}}},
		"a later Since leaves no gap": {func(f *facts) { f.plan.since = minute(25) },
			decision{merge, minute(30), Checkpoint{minute(10), minute(30)}}},
		"a later Since leaves a gap if the row was absent": {
			func(f *facts) { f.plan.since, f.plan.enabled = minute(25), minute(25) },
			decision{enable, minute(30), Checkpoint{minute(25), minute(30)}}},
		"the schedule has ended": {func(f *facts) { f.plan.spec.Bounds.StopAt = minute(20) },
			decision{action: rest, at: gocronx.Never}},

		"a row that has reached its Since runs": {
			all(since(25), enabled(25), stored(minute(25), minute(30))), do(run, 30)},
		"a Since in the future is not stored": {all(since(55), enabled(55)), do(rest, 60)},
		"a renewed row first runs the tick that it owed": {
			all(since(42), enabled(42), was(10, minute(25))), do(run, 20)},
		"a row that is renewed late starts at its Since": {
			all(ended, since(42)), moves(enable, 42, 50)},
		"a renewed row starts where it returned, in spite of a later edit": {
			all(ended, since(75), enabled(42)), moves(enable, 42, 80)},
		"a row that is renewed in time with more ticks has no gap": {
			all(ended, since(42), was(60, minute(50))), moves(setNext, 10, 50)},
		"new times of a one-time job leave no gap": {all(ended, since(42), func(f *facts) {
			f.plan.spec = specOf(t, gocron.OneTimeJob(
				gocron.OneTimeJobStartDateTimes(minute(10), minute(30), minute(50))))
		}), moves(setNext, 10, 50)},
		"an edit that adds no tick renews no row": {
			all(ended, since(35), stop(36)), decision{action: rest, at: gocronx.Never}},
		"an edit with a later WithStartAt keeps the old Next": {
			all(since(35), func(f *facts) { f.plan.spec.Bounds.StartAt = minute(60) }),
			do(rest, 60)},
		"the former schedule has no say after Since": {
			all(since(25), was(15, time.Time{}), stored(minute(30), minute(40))), do(run, 40)},

		"plain runs are adopted": {
			ran(0, plain(20, done), plain(30, failed)), adopts(30)},
		"pruned plain runs are adopted":              {ran(0, plain(40, done)), adopts(40)},
		"a run before the checkpoint is not adopted": {ran(0, plain(10, done)), do(run, 20)},
		"a manual run is not adopted":                {ran(0, manual), do(run, 20)},
		"a missed tick is not adopted": {
			ran(0, plain(20, ledger.StatusMissed)), do(run, 20)},
		"no run after a failed attempt is adopted": {ran(0, failedAttempt, plain(30, done)),
			do(run, 20)},
		"no run after a skipped tick is adopted": {
			ran(0, plain(20, skipped), plain(30, done)), do(run, 20)},
		"plain runs with a spread are adopted": {
			ran(13*time.Minute, plain(33, done)), adopts(20)},
		"plain runs get a head start": {
			ran(25*time.Minute, plain(35, done)), do(awaitPlain, 20)},
		"a tick without a spread needs no head start": {
			all(ran(0, plain(10, done)), func(f *facts) { f.now = minute(20) }), do(run, 20)},
		"the head start ends": {ran(24*time.Minute, plain(34, done)), do(run, 20)},
		"the head start ends with the deploy": {
			ran(25*time.Minute, failedAttempt), do(run, 20)},
		"no plain run is adopted after a restore": {
			ran(0, plain(20, done), committed), do(run, 20)},
		"plain runs are adopted up to a failed attempt": {
			ran(0, plain(20, done), failedLater, plain(40, done)), adopts(20)},
		"the last tick's run under another spread is not adopted": {
			ran(0, plain(13, done)), do(run, 20)},
		"an owed tick's run under another spread is adopted": {ran(0, plain(23, done)),
			decision{adopt, minute(20), Checkpoint{minute(23), minute(30)}}},
		"a plain run of new times is adopted, although it was not owed": {
			all(stored(minute(10), minute(40)), ran(0, plain(30, done))),
			decision{adopt, minute(40), Checkpoint{minute(30).Add(ms), minute(40)}}},
		"a plain run at a row's Since is adopted": {
			all(since(20), stored(minute(20).Add(-ms), minute(20)), ran(0, plain(20, done))),
			adopts(20)},
		"ticks before a short history count as run": {
			all(ran(0, plain(40, done)), func(f *facts) { f.runsSince = minute(35) }), adopts(40)},
		"ticks that a complete history lacks are owed": {
			all(ran(0, plain(40, done)), func(f *facts) { f.runsSince = minute(5) }), do(run, 20)},
	} {
		f := facts{checkpoint: Checkpoint{minute(10), minute(20)}, now: minute(45), localNow: minute(45),
			plan: plan{spec: specOf(t, gocron.DurationJob(10*time.Minute)), added: minute(35)}}
		c.change(&f)
		if got := decide(f); got.action != c.want.action || !got.at.Equal(c.want.at) ||
			!got.to.equal(c.want.to) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestFirstTickOfANewJob(t *testing.T) {
	t.Parallel()
	hourly := specOf(t, gocron.DurationJob(time.Hour))
	reminder := func(at int) spec.Spec {
		return specOf(t, gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(at))))
	}
	for name, c := range map[string]struct {
		plan plan
		want time.Time
	}{
		"a job of Add starts at its next tick": {plan{spec: hourly}, minute(60)},
		"a tick that is still delayed is the first": {
			plan{spec: hourly, delay: 10 * time.Minute}, minute(0)},
		"a row starts at its Since": {
			plan{spec: hourly, since: minute(-120)}, minute(-120)},
		"a row reaches back at most six days": {
			plan{spec: hourly, since: minute(-9 * day)}, minute(-6*day + 60)},
		"no tick precedes the first use": {
			plan{spec: hourly, since: minute(-day), firstUse: minute(-5)}, minute(0)},
		"a late reminder runs":       {plan{spec: reminder(-day)}, minute(-day)},
		"an old reminder never runs": {plan{spec: reminder(-7 * day)}, gocronx.Never},
		"a reminder for the year 9999 never runs": {plan{spec: specOf(t, gocron.OneTimeJob(
			gocron.OneTimeJobStartDateTime(minute(0).AddDate(7999, 0, 0))))}, gocronx.Never},
	} {
		c.plan.added = minute(5)
		if got := c.plan.oldest(c.plan.initial()); !got.Equal(c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestIdleJobsWakeInFullGroups(t *testing.T) {
	t.Parallel()
	var groups idleGroups
	waking := map[time.Time]int{}
	for range 3 * maxBatch {
		groups.leave(groups.join())
		waking[groups.nextLoad(groups.join(), minute(5))]++
	}
	for at, jobs := range waking {
		if jobs != maxBatch {
			t.Errorf("got %d jobs at %v, want %d", jobs, at, maxBatch)
		}
	}
}

// Without its bound, the search for a tick that both schedules have would take hours.
func TestEditBetweenSchedulesWithoutACommonTimeFindsItsNextTick(t *testing.T) {
	t.Parallel()
	p := plan{spec: specOf(t, gocron.CronJob("0-58/2 * * * * *", true)), since: minute(0),
		former: &plan{spec: specOf(t, gocron.CronJob("1-59/2 * * * * *", true))}}
	if got := p.after(time.Unix(0, 0)); !got.Equal(minute(0)) {
		t.Errorf("got the tick %v after a backfill from 1970, want the first since the edit", got)
	}
}

func TestManualRunCannotOvertakeAnOwedTick(t *testing.T) {
	t.Parallel()
	p := plan{spec: specOf(t, gocron.DurationJob(10*time.Minute)), added: minute(5)}
	for at, want := range map[int]bool{5: false, 15: true, 25: false} {
		if got := p.allows(Checkpoint{minute(10), minute(20)}, minute(at), true); got != want {
			t.Errorf("a manual run at minute %d: got %v, want %v", at, got, want)
		}
	}
}
