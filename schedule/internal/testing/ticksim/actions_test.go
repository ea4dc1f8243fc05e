package ticksim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// An operation names the function that an operator calls.
type operation string

const (
	opPause   operation = "Pause"
	opResume  operation = "Resume"
	opTrigger operation = "Trigger"
	opRerun   operation = "Rerun"
	opCancel  operation = "Cancel"

	opRunAgain operation = "RunAgain" // only in TestRunAgain and TestNights
)

var operations = []operation{opPause, opResume, opTrigger, opRerun, opCancel}

// The outcomes of an action, besides the errors in namedErrors.
const (
	succeeded      = "succeeded"
	nothingChanged = "failed, nothing changed"
	unknownOutcome = "outcome unknown"
)

// namedErrors lists the errors that are counted by name. The first match counts.
var namedErrors = []struct {
	err  error
	name string
}{
	{schedule.ErrTickOverlap, "ErrTickOverlap"},
	{schedule.ErrTickTaken, "ErrTickTaken"},
	{schedule.ErrNotStarted, "ErrNotStarted"},
	{schedule.ErrNotRunning, "ErrNotRunning"},
	{schedule.ErrUnknownTick, "ErrUnknownTick"},
	{schedule.ErrUnknownJob, "ErrUnknownJob"},
}

// An action is one call of an operator, as the caller saw it.
type action struct {
	number int
	op     operation
	job    string
	at     time.Time     // the tick of Rerun or RunAgain
	seen   schedule.Tick // the argument of RunAgain
	lossy  bool          // the operator's messages get lost and repeated

	called, returned time.Time // returned is zero while the call is in progress
	tick             schedule.Tick
	err              error
	outcome          string // empty while the call is in progress

	lossCounted sync.Once // the nodes have lost its record; see failOrExcusePause
}

func (a *action) identity() string { return fmt.Sprint("operator", a.number) }
func (a *action) reason() string   { return fmt.Sprint("reason ", a.number) }

// isRerun reports whether the action asks for a run with Tick.Rerun.
func (a *action) isRerun() bool { return a.op == opRerun || a.op == opRunAgain }

func (a *action) String() string {
	return fmt.Sprintf("%s %d (%s) from %s to %s: %s, token %d, %v", a.op, a.number,
		a.at.UTC().Format(clockTime), a.called.UTC().Format(clockTime),
		a.returned.UTC().Format(clockTime), a.outcome, a.tick.Token, a.err)
}

// mayTakeEffect reports whether the caller must expect an effect. After ErrTickTaken, a rerun may
// have run before a later one replaced it. After ErrNotRunning, Cancel still ends a run that the
// history does not show.
func (a *action) mayTakeEffect() bool {
	return slices.Contains([]string{"", succeeded, unknownOutcome, "ErrTickTaken", "ErrNotRunning"},
		a.outcome)
}

// outcomeOf classifies the error of an action. It returns "" if the error is not documented.
func outcomeOf(err error) string {
	if err == nil {
		return succeeded
	}
	for _, named := range namedErrors {
		if errors.Is(err, named.err) {
			return named.name
		}
	}
	switch text := err.Error(); {
	case strings.Contains(text, "outcome unknown"):
		return unknownOutcome
	case strings.Contains(text, "nothing was changed"):
		return nothingChanged
	}
	return ""
}

// onCall records that an action starts.
func (c *checker) onCall(a *action) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls++
	a.number, a.called = c.calls, time.Now()
	c.trace.Printf(a.identity(), "calls %s of %s, lossy: %v", a.op, a.job, a.lossy)
	c.actions[a.job] = append(c.actions[a.job], a)
}

// onReturn records and counts the outcome of an action.
func (c *checker) onReturn(a *action, tick schedule.Tick, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a.returned, a.tick, a.err, a.outcome = time.Now(), tick, err, outcomeOf(err)
	c.trace.Printf(a.identity(), "returns: %v", a)
	if a.outcome == "" {
		c.Errorf("the error does not say whether the action may take effect: %v", a)
	}
	if a.outcome == succeeded && (a.op == opPause || a.op == opResume) {
		c.markPollingProcesses(a)
	}
	c.counts.action(a.op, a.outcome, a.lossy || c.anyFaultDuring(a.called, a.returned))
}

// markPollingProcesses marks the processes that have heard of a Pause or Resume. Only these may
// lose published messages: on in-memory nodes, a replica without a control record polls hourly.
func (c *checker) markPollingProcesses(a *action) {
	for _, p := range c.processes {
		if !p.polls.Load() && p.started.Before(a.called.Add(-time.Second)) && !p.goneBy(a.returned) {
			c.background.Go(func() {
				time.Sleep(time.Second)
				if p.faultDuring(a.called.Add(-reconnectTime), time.Now()) == "" {
					p.polls.Store(true)
				}
			})
		}
	}
}

// anyFaultDuring reports whether a node or a replica was faulty between two times. A process that
// has ended counts as faulty for a minute.
func (c *checker) anyFaultDuring(from, to time.Time) bool {
	for _, p := range c.processes {
		if p.faultDuring(from, to) != "" && !p.goneBy(from.Add(-time.Minute)) {
			return true
		}
	}
	return during(c.nodeFaults, from, to)
}

// checkActions checks the effects of all actions, after the simulation has ended.
func (c *checker) checkActions() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, h := range c.ticks {
		c.checkPauseObeyed(id, h)
		c.checkCanceledRuns(id, h)
		c.checkRequestReports(id, h)
	}
	for job, actions := range c.actions {
		c.checkRunsWereRequested(job)
		l := c.timelineOf(job)
		for _, a := range actions {
			switch {
			case a.outcome == "ErrUnknownJob":
				l.checkJobWasUnknown(a)
			case a.op == opCancel:
				c.checkCancel(a)
			case a.outcome == succeeded && (a.op == opTrigger || a.isRerun()):
				c.checkBegun(a)
			}
		}
	}
}

// checkJobWasUnknown checks that no healthy replica had a job that an action refused as unknown.
// As ErrUnknownJob documents, a replica that receives no published messages may answer too late.
func (l timeline) checkJobWasUnknown(a *action) {
	for _, t := range l.registrations {
		if !t.added.After(a.called) && !t.to.Before(a.returned) && !t.by.mayPoll &&
			t.by.faultDuring(a.called.Add(-reconnectTime), a.returned) == "" {
			l.failAround(tickID{a.job, a.called.UnixMilli()}, a.called,
				"was refused as unknown, although %s had the job: %v", t.by.name, a)
			return
		}
	}
}

// failAround records a violation, with the actions and faults near a tick and near a later event.
func (c *checker) failAround(id tickID, event time.Time, format string, args ...any) {
	l := timeline{checker: c}
	for _, t := range c.registrations {
		if t.job.name == id.job && t.from.Before(event) &&
			!t.by.goneBy(event.Add(-5*time.Minute)) {
			shown := *t
			shown.to = cmp.Or(t.to, event)
			l.registrations = append(l.registrations, &shown)
		}
	}
	c.Errorf("%v %s: %v%s%s", id, fmt.Sprintf(format, args...), c.logOf(id),
		c.actionsAround(id, event), l.around(event))
}

// actionsAround lists the actions on a job near a tick and near a later event.
func (c *checker) actionsAround(id tickID, event time.Time) string {
	var b strings.Builder
	for _, a := range c.actions[id.job] {
		if min(a.called.Sub(id.time()).Abs(), a.called.Sub(event).Abs()) < 5*time.Minute {
			fmt.Fprintf(&b, "\n\t%v", a)
		}
	}
	return b.String()
}
