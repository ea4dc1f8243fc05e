package oracle

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A program says what each replica of a service does. Its times count from Origin.
type program struct {
	// Eventful says that the program's events depend on races, or on what plain gocron lacks. It is
	// audited, but not compared.
	Eventful bool

	Origin time.Time     // in the scheduler's location
	Beat   time.Duration // ticks are a whole number of beats apart
	Window time.Duration // events within one window count as simultaneous
	Start  time.Duration
	End    time.Duration

	Stagger   time.Duration // between the starts of two replicas
	RoundTrip time.Duration

	Limit     uint
	LimitMode gocron.LimitMode
	Singleton gocron.LimitMode // a global job option
	Repeats   bool             // RepeatUnfinished, as a global job option
	Monitors  bool
	Extras    bool // a logger and a stop timeout

	jobs     []job
	actions  []action
	commands []action // of an operator
}

// A job is the arguments of NewJob. Zero values leave an option out.
type job struct {
	Name    string
	Unnamed bool // gocron does not get Name
	Late    bool // an action adds the job
	Lone    bool // only the first replica has the job

	Kind   kind
	Every  time.Duration   // of an interval or a crontab
	Offset time.Duration   // of a crontab, within its beat
	Times  []time.Duration // of a calendar or one-time job
	Twin   time.Duration   // the time of a second one-time job with the same name
	Stride uint            // in days, weeks or months

	AtStart    bool
	StartAt    time.Duration
	StartPast  bool // StartAt may have passed
	StartInUTC bool
	DropsStart bool // StartAt is left out once it has passed
	MovesStart bool // each NewJob computes StartAt anew
	StopAt     time.Duration
	Runs       uint
	Singleton  gocron.LimitMode
	DST        gocron.DaylightSavingsTimePolicy
	OwnCron    bool
	OwnID      bool
	OwnContext bool
	Local      bool
	Repeats    bool

	FromCompletion bool
	StartGrace     bool
	OwnLocker      bool

	Listeners bool
	SkipsBeat int  // a listener skips the runs of this beat
	RunsAgain bool // a listener calls RunNow once

	Signature signature
	Result    result
	Takes     time.Duration
	Overruns  time.Duration // replaces Takes, and is longer than a beat
	OnlyBeat  int           // only the runs that start in this beat overrun

	// Differences set these for plain gocron.
	aligned        bool
	startsByRunNow bool // in place of WithStartImmediately, which moves the ticks of an interval
	exclusive      bool
	refused        bool

	keepsLimit bool // plain gocron gets a pauser for the job
}

// A kind is a job definition.
type kind string

const (
	duration     kind = "duration"
	atEvery      kind = "@every"
	random       kind = "random"
	crontab      kind = "crontab"
	zonedCrontab kind = "crontab with a zone and seconds"
	daily        kind = "daily"
	weekly       kind = "weekly"
	monthly      kind = "monthly"
	oneTime      kind = "one-time"
	immediate    kind = "immediate"
)

// A signature is the type of a task's function.
type signature string

const (
	withContext   signature = "context"
	withArguments signature = "arguments"
	withoutResult signature = "no result"
	ownContext    signature = "own context"
	bare          signature = "bare"

	requestContext signature = "ignores the context of a request"
	programContext signature = "the program's context, as argument and option"
	closure        signature = "the program's context in a closure"
	bareClosure    signature = "the program's context in a closure, no result"
	withoutCancel  signature = "WithoutCancel"
	swallowsError  signature = "swallows its error"
)

// A result is how a task ends, unless it is canceled.
type result string

const (
	succeeds result = "succeeds"
	fails    result = "fails"
	panics   result = "panics"
)

// An action is a call that all replicas make, or an operator. Only the first replica calls RunNow.
type action struct {
	At   time.Duration
	Verb verb
	Job  string
	For  time.Duration // until the next Start, or until Resume
	Gap  time.Duration // between two replicas, as in a rolling deploy
}

type verb string

const (
	add           verb = "NewJob"
	update        verb = "Update"
	edit          verb = "Update with other times"
	remove        verb = "RemoveJob"
	removeByTag   verb = "RemoveByTags"
	runNow        verb = "RunNow"
	cancelContext verb = "cancel the context"
	stopJobs      verb = "StopJobs"
	deploy        verb = "deploy"

	reload verb = "RemoveJob and NewJob"
	exit   verb = "exit without Shutdown"
	crash  verb = "crash"

	pause     verb = "Pause"
	trigger   verb = "Trigger"
	rerun     verb = "Rerun"
	cancelRun verb = "Cancel"
)

func (j job) isInterval() bool { return j.Kind == duration || j.Kind == atEvery }
func (j job) isOneTime() bool  { return j.Kind == oneTime || j.Kind == immediate }

func (j job) hasOwnCron() bool {
	return j.OwnCron && slices.Contains([]kind{atEvery, crontab, zonedCrontab}, j.Kind)
}

// runsAtStart reports whether gocron fires the job as soon as it can.
func (j job) runsAtStart() bool { return j.AtStart || j.Kind == immediate }

// isRemovedAtStopTime reports whether the stop time cuts the job's schedule short. Only then does
// gocron remove the job, and end its context.
func (j job) isRemovedAtStopTime() bool {
	isCutOff := func(at time.Duration) bool { return at >= j.StopAt }
	return !j.isOneTime() || slices.ContainsFunc(j.Times, isCutOff)
}

// edited returns the job with other times.
func (j job) edited(beat time.Duration) job {
	j.Every = j.Every%(3*beat) + beat
	j.Times = slices.Clone(j.Times)
	for i := range j.Times {
		j.Times[i] += beat
	}
	return j
}

func (p program) at(offset time.Duration) time.Time { return p.Origin.Add(offset) }
func (p program) now() time.Duration                { return time.Since(p.Origin) }

// isInBeat reports whether the given beat is in progress. Beat 0 stands for none.
func (p program) isInBeat(beat int) bool { return beat > 0 && int(p.now()/p.Beat) == beat }

// isCrowded reports whether the program's jobs can reach a limit with the given mode.
func (p program) isCrowded(mode gocron.LimitMode) bool {
	return p.LimitMode == mode && p.Limit < roomyLimit
}

func (p program) aligns(j job) bool {
	ownTimes := j.Kind == atEvery && j.OwnCron
	return j.isInterval() && !ownTimes && j.StartAt == 0 && j.Runs == 0 &&
		p.LimitMode != gocron.LimitModeReschedule
}

func (p program) isUnaligned(j job) bool { return j.isInterval() && !p.aligns(j) }

// countsFromStart reports whether each process has its own times for an interval.
func (p program) countsFromStart(j job) bool { return p.isUnaligned(j) && j.StartAt == 0 }

// canStartLate reports whether a new process can tell when a job was due.
func (p program) canStartLate(j job) bool {
	hasOwnTimes := j.hasOwnCron() || p.countsFromStart(j) || j.Stride > 1
	return !j.Local && !j.isOneTime() && j.Runs == 0 && !hasOwnTimes
}

// mayStartLate also holds for every second day, week or month. Such a tick need not start late.
func (p program) mayStartLate(j job) bool {
	j.Stride = 1
	return p.canStartLate(j)
}

// canRepeat reports whether a job can have RepeatUnfinished.
func (p program) canRepeat(j job) bool { return p.canStartLate(j) && j.StartAt == 0 }

func (p program) repeats(j job) bool { return (j.Repeats || p.Repeats) && p.canRepeat(j) }

// waitsForRun reports whether a tick of the job waits for a run of its name.
func (p program) waitsForRun(j job) bool {
	return j.Kind == oneTime || (p.singletonMode(j) == gocron.LimitModeWait && p.Limit == 0)
}

// withPresentStart returns the job with the start time that the program computes now.
func (p program) withPresentStart(j job) job {
	switch {
	case j.MovesStart:
		j.StartAt = (p.now() - j.Offset + p.Beat).Truncate(p.Beat) + j.Offset
	case j.DropsStart && j.StartAt <= p.now():
		j.StartAt = 0
	}
	return j
}

// job returns a job by its own name, or by the one that gocron has given it.
func (p program) job(name string) job {
	for _, j := range p.jobs {
		hasDefaultName := j.Unnamed && strings.Contains(name, "/")
		if j.Name == name || hasDefaultName {
			return j
		}
	}
	return job{}
}

// actionsOn returns the actions with one of the verbs that concern a job.
func (p program) actionsOn(j job, verbs ...verb) (found []action) {
	for _, a := range p.actions {
		concerns := a.Job == "" || a.Job == j.Name
		if concerns && slices.Contains(verbs, a.Verb) {
			found = append(found, a)
		}
	}
	return found
}

func (p program) does(j job, verbs ...verb) bool { return len(p.actionsOn(j, verbs...)) > 0 }

func (p program) String() string {
	lines := []string{describe(p)}
	for _, j := range p.jobs {
		lines = append(lines, describe(j))
	}
	for _, a := range slices.Concat(p.actions, p.commands) {
		lines = append(lines, describe(a))
	}
	return strings.Join(lines, "\n")
}

// describe lists the exported fields of a struct that are set.
func describe(v any) string {
	words := []string{reflect.TypeOf(v).Name()}
	for field, value := range reflect.ValueOf(v).Fields() {
		if field.IsExported() && !value.IsZero() {
			words = append(words, fmt.Sprintf("%s=%v", field.Name, value))
		}
	}
	return strings.Join(words, " ")
}
