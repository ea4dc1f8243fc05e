package oracle

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
	_ "time/tzdata"

	"github.com/go-co-op/gocron/v2"
)

const (
	beats      = 8  // the length of a program
	roomyLimit = 50 // no program reaches this limit
)

// A drawer draws a program. Unless that is eventful, its events do not depend on the order of
// goroutines.
//
// Each cause of runs has its own part of a beat. Ticks are due at second 0, the actions come at 40
// and 30, and the program starts at 50 or 0. An interval that counts from one of those keeps its
// second. A run ends in the window of its start, or 15 s into a later beat of its own.
//
// Under a tight limit with LimitModeReschedule, each job has its own second. With LimitModeWait,
// jobs are due together, and a window is long enough for all of them.
type drawer struct {
	*rand.Rand
	program
	actionPhases []time.Duration
	ordinaryJobs bool // it draws no other jobs
}

func draw(seed uint64) program {
	d := &drawer{Rand: rand.New(rand.NewPCG(seed, 0))}
	d.Eventful = seed%2 == 0
	return d.drawProgram()
}

func (d *drawer) drawProgram() program {
	d.drawScheduler()
	d.drawTimes()
	count := 1 + d.IntN(3)
	if d.Limit > 0 && d.Limit < roomyLimit {
		count = 4
	}
	for i := range count {
		d.jobs = append(d.jobs, d.drawJob(i))
	}
	if slices.ContainsFunc(d.jobs, d.racesInGocron) {
		d.RoundTrip = max(d.RoundTrip, time.Microsecond)
	}
	if d.Eventful {
		d.drawEvents()
	} else {
		for i, phase := range d.actionPhases {
			d.drawAction(d.beatsIn(1+3*i, 2+3*i) + phase)
		}
	}
	d.nameLateReminders()
	return d.program
}

// nameLateReminders names each one-time job that the program adds or updates after Start, as the
// manual asks. NewScheduler would refuse it otherwise, which the tests of package wrapper check.
func (d *drawer) nameLateReminders() {
	for i, j := range d.jobs {
		if j.Kind == oneTime && !j.Local && d.does(j, add, update, edit, reload) {
			d.jobs[i].Unnamed = false
		}
	}
}

func pick[T any](d *drawer, from ...T) T { return from[d.IntN(len(from))] }

func (d *drawer) oneIn(n int) bool { return d.IntN(n) == 0 }

// beatsIn returns a whole number of beats, from least to most.
func (d *drawer) beatsIn(least, most int) time.Duration {
	return time.Duration(least+d.IntN(most-least+1)) * d.Beat
}

func (d *drawer) drawScheduler() {
	if d.oneIn(3) {
		d.Limit = pick[uint](d, 1, 1, 2, roomyLimit, roomyLimit)
		d.LimitMode = pick(d, gocron.LimitModeWait, gocron.LimitModeReschedule)
	}
	d.Singleton = pick(d, 0, 0, 0, 0, gocron.LimitModeWait, gocron.LimitModeReschedule)
	d.Monitors = d.oneIn(3)
	d.Extras = d.oneIn(3)
	d.Stagger = pick(d, 0, 200*time.Millisecond)
	d.RoundTrip = pick(d, 0, 2*time.Millisecond)
}

// drawTimes places the program around a midnight or a change of daylight saving time.
func (d *drawer) drawTimes() {
	const ms = time.Millisecond
	d.Beat = time.Minute
	d.Window = 5 * time.Second
	d.Start = pick(d, 0, 50500*ms, 50500*ms)
	d.actionPhases = []time.Duration{40500 * ms, 30500 * ms}
	if d.isCrowded(gocron.LimitModeWait) {
		d.Beat = 2 * time.Minute
		d.Window = time.Minute
		d.Start = 66500 * ms
		d.actionPhases = []time.Duration{63500 * ms, 60500 * ms}
	}
	d.End = beats*d.Beat + d.actionPhases[1] - 2*time.Second
	zone := must(time.LoadLocation(pick(d, "UTC", "America/New_York", "Asia/Kolkata")))
	middle := pick(d, time.Date(2026, 6, 1, 0, 0, 0, 0, zone),
		time.Date(2026, 6, 9, 0, 0, 0, 0, time.UTC),
		time.Date(2026, 3, 8, 7, 0, 0, 0, time.UTC),
		time.Date(2026, 11, 1, 6, 0, 0, 0, time.UTC))
	d.Origin = middle.Add(-beats / 2 * d.Beat).In(zone)
}

func (d *drawer) drawJob(index int) job {
	for { // most jobs fit
		j := job{Name: fmt.Sprint("job", index), Unnamed: index == 0 && d.oneIn(4)}
		if d.isCrowded(gocron.LimitModeReschedule) {
			j.Offset = time.Duration(index) * d.Window
		}
		d.drawDefinition(&j)
		d.drawBounds(&j)
		d.drawOptions(&j)
		d.drawTask(&j)
		d.drawTwin(&j)
		if d.fits(j) && (!d.ordinaryJobs || d.isOrdinaryJob(j)) {
			return j
		}
	}
}

func (d *drawer) drawDefinition(j *job) {
	j.Kind = pick(d, duration, duration, duration, atEvery, crontab, crontab, zonedCrontab,
		daily, weekly, monthly, oneTime, oneTime, pick(d, immediate, immediate, random))
	switch j.Kind {
	case immediate:
	case daily, weekly, monthly:
		j.Stride = pick[uint](d, 1, 1, 1, 2)
		fallthrough
	case oneTime:
		for _, beat := range d.Perm(beats - 1)[:1+d.IntN(3)] {
			j.Times = append(j.Times, time.Duration(1+beat)*d.Beat+j.Offset)
		}
	default:
		j.Every = pick(d, d.Beat, d.beatsIn(1, 3))
	}
}

// drawBounds draws the options that say when a job begins and ends.
func (d *drawer) drawBounds(j *job) {
	switch d.IntN(8) {
	case 0, 1:
		j.AtStart = true
	case 2:
		j.StartAt = d.beatsIn(1, 4) + j.Offset
		if !j.isInterval() && !j.isOneTime() && j.Stride < 2 {
			j.DropsStart = d.oneIn(2)
			j.MovesStart = !j.DropsStart && !d.oneIn(4)
		}
	case 3:
		j.StartAt = pick(d, -d.beatsIn(1, 3), d.beatsIn(1, 4)) + j.Offset
		j.StartPast = true
	}
	j.StartInUTC = j.StartAt != 0 && d.oneIn(2)
	if d.oneIn(6) {
		j.StopAt = d.End - d.beatsIn(2, 6)
	}
	if d.oneIn(6) {
		j.Runs = pick[uint](d, 1, 2, 3)
	}
}

func (d *drawer) drawOptions(j *job) {
	j.Singleton = pick(d, 0, 0, gocron.LimitModeWait, gocron.LimitModeReschedule)
	if d.oneIn(8) {
		j.DST = pick(d, gocron.DaylightSavingsTimeSkip, gocron.DaylightSavingsTimeRunAfterTransition)
	}
	j.OwnCron = d.oneIn(8)
	j.OwnID = d.oneIn(4)
	j.OwnContext = d.oneIn(4)
	j.Local = d.oneIn(10)
	rarity := 60
	if j.Local {
		rarity = 4
	}
	j.FromCompletion = d.oneIn(rarity)
	j.StartGrace = d.oneIn(rarity)
	j.OwnLocker = d.oneIn(rarity)
	j.Listeners = d.oneIn(2)
	if j.Listeners {
		j.SkipsBeat = pick(d, 0, 0, 0, 1+d.IntN(4))
		j.RunsAgain = d.oneIn(4)
	}
}

func (d *drawer) drawTask(j *job) {
	j.Signature = pick(d, withContext, withContext, withArguments, withoutResult, ownContext, bare)
	j.Result = pick(d, succeeds, succeeds, fails)
	if j.Listeners && d.oneIn(5) {
		j.Result = panics
	}
	j.Takes = pick(d, time.Millisecond, 300*time.Millisecond)
	limitedAtStart := j.AtStart && j.Runs > 0
	turnsImmediate := j.Kind == oneTime && j.AtStart // once its times have passed
	switch {
	case j.Kind == immediate, j.RunsAgain, limitedAtStart: // several runs must fit into a window
	case turnsImmediate && !d.Eventful && d.isCrowded(gocron.LimitModeWait): // likewise
	case d.isCrowded(gocron.LimitModeWait):
		j.Takes = 11 * time.Second // the fourth job waits for longer than the usual Grace
	case d.isCrowded(gocron.LimitModeReschedule):
		j.Takes = pick(d, j.Takes, 7*time.Second, 12*time.Second)
	case !j.Local && d.oneIn(3):
		j.Signature = pick(d, withContext, withArguments, withoutResult)
		j.Overruns = d.beatsIn(1, 2) + 15*time.Second
		if d.singletonMode(*j) == gocron.LimitModeWait || d.oneIn(2) {
			j.OnlyBeat = 1 + d.IntN(4)
		}
	}
}

// drawTwin turns a plain one-time job into two reminders. An edit does not make their times equal.
func (d *drawer) drawTwin(j *job) {
	isPlain := !j.AtStart && j.StartAt == 0 && j.Overruns == 0 && !j.RunsAgain && !j.OwnID
	if j.Kind == oneTime && isPlain && d.oneIn(2) {
		j.Times = j.Times[:1]
		j.Twin = j.Times[0] + d.beatsIn(2, 3)
	}
}

func (p program) singletonMode(j job) gocron.LimitMode { return cmp.Or(j.Singleton, p.Singleton) }

// racesInGocron reports whether the job's claims must take time, as real ones do. gocron also moves
// a singleton's timer on from a second goroutine. If the last run of a one-time job overtakes that
// goroutine, gocron removes the job and cancels the run, with or without a locker.
func (p program) racesInGocron(j job) bool {
	return j.Kind == oneTime && len(j.Times) > 1 && p.singletonMode(j) == gocron.LimitModeWait
}

// fits reports whether the events of a job are certain.
func (d *drawer) fits(j job) bool {
	racesWithItsEnd := d.singletonMode(j) != 0 || j.Runs > 0
	onSeveralReplicas := j.Local || j.runsAtStart()
	countsFromStart := j.isInterval() && j.StartAt == 0
	switch {
	case j.StartAt < 0 && d.Start == 0: // a tick would be due at the moment of the start
		return false
	case j.Kind == atEvery && j.OwnCron && j.Every != d.Beat: // ownCron would contradict the crontab
		return false
	case j.Runs > 0 && j.Overruns > 0 && d.singletonMode(j) == gocron.LimitModeWait:
		return false // gocron sometimes starts a waiting run beyond the limit
	case j.FromCompletion && j.SkipsBeat > 0: // gocron sometimes fires such a skipped run twice
		return false
	case j.FromCompletion && d.isCrowded(gocron.LimitModeWait):
		return false
	case d.isCrowded(gocron.LimitModeReschedule):
		return !j.RunsAgain && !onSeveralReplicas && !countsFromStart && j.Runs == 0 &&
			j.Kind != crontab
	case j.RunsAgain:
		return !racesWithItsEnd && !onSeveralReplicas
	}
	return true
}

// drawAction adds an action at the given time, unless its effect would be uncertain.
func (d *drawer) drawAction(at time.Duration) {
	j := &d.jobs[d.IntN(len(d.jobs))]
	a := action{At: at, Job: j.Name, Verb: pick(d, add, update, edit, pick(d, remove, removeByTag),
		runNow, runNow, cancelContext, stopJobs, deploy, deploy)}
	switch a.Verb {
	case add:
		if slices.ContainsFunc(d.actions, func(a action) bool { return a.Job == j.Name }) {
			return
		}
		j.Late = true
	case update, edit:
		if j.OwnCron {
			a.Verb = update
		}
		if j.AtStart && j.Overruns > 0 && d.singletonMode(*j) != 0 {
			return // the new run would race with the end of the canceled one
		}
	case runNow:
		countsFromStart := j.Runs > 0 || j.Local
		if countsFromStart && d.isCrowded(gocron.LimitModeWait) {
			return // the run would race with a tick that counts from the start
		}
	case cancelContext:
		if j.StopAt != 0 {
			return // gocron removes such a job only if a timer happens to be left
		}
	case stopJobs:
		if slices.ContainsFunc(d.jobs, func(j job) bool { return j.Runs > 0 && j.Overruns > 0 }) {
			return // gocron only sometimes counts the run that it cancels
		}
		racesAtStart := func(j job) bool { return j.AtStart && j.Runs > 0 && j.isInterval() }
		if d.isCrowded(gocron.LimitModeWait) && slices.ContainsFunc(d.jobs, racesAtStart) {
			return // the run at the start would race with a tick that counts from the first start
		}
		a.Job = ""
		a.For = d.beatsIn(0, 1) + 100*time.Millisecond
	case deploy:
		a.Job = ""
		a.For = d.beatsIn(0, 1)
	}
	d.actions = append(d.actions, a)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
