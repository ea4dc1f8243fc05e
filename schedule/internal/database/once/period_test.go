package once

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// Unless a case changes it, the job in these tables ticks every ten minutes.

func everyTen(t *testing.T) spec.Spec { return specOf(t, gocron.DurationJob(10*time.Minute)) }

func startingAt(t *testing.T, at int) spec.Spec {
	t.Helper()
	sp, err := spec.New(gocron.CronJob("*/10 * * * *", false), time.UTC, minute(-day),
		spec.Bounds{StartAt: minute(at)})
	if err != nil {
		t.Fatal(err)
	}
	return sp
}

func checked(at int, status ledger.Status) ledger.Run {
	r := plain(at, status)
	r.HasCheckpoint = true
	return r
}

func asManual(r ledger.Run) ledger.Run {
	r.Manual = true
	return r
}

// wholeFrom returns the checkpoint with which an operator requests a backfill of whole periods.
func wholeFrom(at int) Checkpoint { return Checkpoint{minute(at), minute(at).Add(ms)} }

func wantTime(t *testing.T, name string, got, want time.Time) {
	t.Helper()
	if !got.Equal(want) {
		t.Errorf("%s: got %v, want %v", name, got, want)
	}
}

// The replica gets the job at minute 5.
func TestStartOfTheFirstPeriod(t *testing.T) {
	t.Parallel()
	ten := everyTen(t)
	for name, c := range map[string]struct {
		plan plan
		want int
	}{
		"a job of Add starts when it is added": {plan{spec: ten}, 5},
		"a row starts at its Since":            {plan{spec: ten, since: minute(-13)}, -13},
		"a row leaves out the ticks that are too old": {
			plan{spec: ten, since: minute(-9 * day)}, -6 * day},
		"a job with WithStartAt starts with a whole period": {plan{spec: startingAt(t, 40)}, 30},
		"a row with WithStartAt starts at its Since": {
			plan{spec: startingAt(t, 40), since: minute(10)}, 10},
		"an edit keeps the start of a row that is not stored yet": {
			plan{spec: ten, since: minute(4), former: &plan{spec: ten, since: minute(1)}}, 1},
	} {
		c.plan.added = minute(5)
		wantTime(t, name, c.plan.previous(c.plan.initial()), minute(c.want))
	}
}

// The row has a Since of minute 45, and the replica does not know why.
func TestSinceLimitsOnlyABackfillOfWholePeriods(t *testing.T) {
	t.Parallel()
	p := plan{spec: everyTen(t), since: minute(45), added: minute(46)}
	for name, c := range map[string]struct {
		stored Checkpoint
		want   time.Time
	}{
		"a backfill of whole periods":      {wholeFrom(10), minute(45)},
		"a backfill that loses no tick":    {wholeFrom(40), minute(40)},
		"a backfill from an exact time":    {Checkpoint{minute(10), minute(10)}, minute(10)},
		"a backlog of the former schedule": {Checkpoint{minute(10), minute(15)}, minute(10)},
		"a row whose first Since was a tick": {
			Checkpoint{minute(20).Add(-ms), minute(20)}, minute(20).Add(-ms)},
	} {
		wantTime(t, name, p.previous(c.stored), c.want)
	}
}

func TestOnlyABackfillFromInsideAPeriodAsksTheHistory(t *testing.T) {
	t.Parallel()
	p := plan{spec: everyTen(t), since: minute(20)}
	for name, c := range map[string]struct {
		stored Checkpoint
		want   bool
	}{
		"from inside a period":            {wholeFrom(35), true},
		"from a tick":                     {wholeFrom(30), false},
		"from an exact time":              {Checkpoint{minute(35), minute(35)}, false},
		"a row that has returned at 0:20": {Checkpoint{minute(20).Add(-ms), minute(20)}, false},
	} {
		if got := p.splitsPeriod(c.stored); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// The backfill is from minute 25.
func TestBackfillStartsWhereTheLastPeriodEnded(t *testing.T) {
	t.Parallel()
	const done, failed = ledger.StatusDone, ledger.StatusFailed
	for name, c := range map[string]struct {
		last ledger.Run
		want int
	}{
		"a manual run has ended a period":        {asManual(checked(22, done)), 22},
		"a failed manual run has ended none":     {asManual(checked(22, failed)), 20},
		"a plain manual run has ended none":      {asManual(plain(22, done)), 20},
		"a later manual run is backfilled":       {asManual(checked(27, done)), 20},
		"a period that was given up stays a gap": {checked(10, done), 20},
	} {
		got := plan{spec: everyTen(t)}.periodStart(minute(25), []ledger.Run{c.last})
		wantTime(t, name, got, minute(c.want))
	}
}

// The tick of minute 20 commits, or is given up.
func TestBackfillStaysVisibleWhileATickIsDue(t *testing.T) {
	t.Parallel()
	p := plan{spec: everyTen(t)}
	for name, c := range map[string]struct {
		from Checkpoint
		now  int
		want bool
	}{
		"another tick is due":         {wholeFrom(10), 35, true},
		"it was the last tick":        {wholeFrom(10), 25, false},
		"a backlog":                   {Checkpoint{minute(10), minute(20)}, 35, false},
		"an operator has raised Done": {Checkpoint{minute(15), minute(10)}, 35, false},
	} {
		stored := p.keepBackfill(c.from, p.through(minute(20)), minute(c.now))
		if got := p.isBackfilling(stored); got != c.want || !p.oldest(stored).Equal(minute(30)) {
			t.Errorf("%s: got %v, want a backfill: %v, and the tick of minute 30",
				name, stored, c.want)
		}
	}
}

// The job comes from Add at minute 35, and has no checkpoint.
func TestNewCheckpointContinuesTheHistory(t *testing.T) {
	t.Parallel()
	const done = ledger.StatusDone
	for name, c := range map[string]struct {
		delay time.Duration
		runs  []ledger.Run
		want  int // the start of the first period
	}{
		"after a plain tick": {0, []ledger.Run{plain(10, done)}, 10},
		"after a plain manual run": {
			0, []ledger.Run{plain(30, done), asManual(plain(33, done))}, 30},
		"beside an old replica": {0, []ledger.Run{plain(30, done), plain(40, done)}, 30},
		"after it was retired":  {0, []ledger.Run{checked(10, done)}, 30},
		"after a spread tick":   {2 * time.Minute, []ledger.Run{plain(32, done)}, 30},
		"after another spread":  {2 * time.Minute, []ledger.Run{plain(31, done)}, 31},
		"after a manual run at the time of the spread": {
			2 * time.Minute, []ledger.Run{asManual(checked(32, done))}, 32},
	} {
		p := plan{spec: everyTen(t), added: minute(35), delay: c.delay}
		wantTime(t, name, p.previous(p.continuing(p.initial(), c.runs)), minute(c.want))
	}
}

// The job has a WithStartAt of minute 10.
func TestTickFromWhichAJobGainsTheOption(t *testing.T) {
	t.Parallel()
	const done = ledger.StatusDone
	p, first := plan{spec: startingAt(t, 10)}, plain(10, done)
	for name, c := range map[string]struct {
		runs []ledger.Run
		want time.Time
	}{
		"a paused tick stays left out": {
			[]ledger.Run{first, plain(20, ledger.StatusPaused)}, minute(20)},
		"a missed tick is owed": {
			[]ledger.Run{first, plain(20, ledger.StatusMissed)}, first.At},
		"a manual run is no tick": {
			[]ledger.Run{first, asManual(plain(13, done))}, first.At},
		"the job has had a checkpoint":   {[]ledger.Run{first, checked(20, done)}, time.Time{}},
		"the run was before WithStartAt": {[]ledger.Run{plain(-20, done)}, time.Time{}},
	} {
		wantTime(t, name, p.lastPlainTick(c.runs), c.want)
	}
}

// The replica has had the job since minute 0, and finds that its checkpoint has vanished.
func TestReplacementOfAVanishedCheckpoint(t *testing.T) {
	t.Parallel()
	ten := plan{spec: everyTen(t), added: minute(0), firstUse: minute(-day)}
	row := ten
	row.since = minute(0)
	reminder := func(at int) plan {
		p := ten
		p.spec = specOf(t, gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(at))))
		return p
	}
	never := reminder(5).after(minute(5))
	for name, c := range map[string]struct {
		plan  plan
		known Checkpoint
		now   int
		want  time.Time // the next tick
	}{
		"a first tick is kept": {ten, Checkpoint{minute(5), minute(10)}, 11, minute(10)},
		"a tick that may have committed is given up": {
			ten, Checkpoint{minute(10), minute(20)}, 21, minute(30)},
		"a tick that has committed a bit early is not repeated": {
			ten, Checkpoint{minute(20), minute(30)}, 19, minute(30)},
		"a copy in the future blocks no tick": {
			ten, Checkpoint{minute(day), minute(day + 10)}, 21, minute(30)},
		"a row whose first tick ran at once does not repeat it": {
			row, Checkpoint{minute(0), minute(10)}, 1, minute(10)},
		"a reminder that ran at once runs again": {
			reminder(0), Checkpoint{minute(0), never}, 1, minute(0)},
		"a reminder that ran later stays done": {
			reminder(5), Checkpoint{minute(5), never}, 6, never},
		"a reminder that was given up stays so": {
			reminder(0), Checkpoint{minute(0).Add(ms), never}, 1, never},
		"a reminder is kept for days": {
			reminder(5), Checkpoint{minute(0), minute(5)}, 5 * day, minute(5)},
		"a reminder may have run a week ago": {
			reminder(5), Checkpoint{minute(0), minute(5)}, 7 * day, never},
	} {
		wantTime(t, name, c.plan.oldest(c.plan.replacement(c.known, minute(c.now))), c.want)
	}
}
