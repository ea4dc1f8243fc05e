package ticksim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A gocronTick is a job's scheduled time, or the time of a RunNow.
type gocronTick struct {
	job int
	at  time.Duration
}

func (k gocronTick) String() string { return fmt.Sprintf("job%d@%v", k.job, k.at) }

// A gocronCall is a call of IsLeader that has returned. If err is nil, it is a run too.
type gocronCall struct {
	gocronTick
	by              *gocronReplica
	began           time.Duration // when it left gocron's queue, and began to wait for the CPU
	asked, answered time.Duration
	led             bool // the replica was the leader when gocron asked
	err             error
}

var errCrashed = errors.New("the replica has crashed")

// lateness returns how late gocron asked, by the replica's clock.
func (c *gocronCall) lateness() time.Duration { return c.asked + c.by.skew - c.at }

// ended returns when a call, and its run, no longer occupied gocron.
func (s *takeoverScene) ended(c *gocronCall) time.Duration {
	if c.err != nil {
		return c.answered
	}
	return c.answered + s.jobs[c.job].takes
}

const (
	// confirmTime is the longest that a call takes on a healthy leader.
	confirmTime = 10 * time.Millisecond
	// takeoverLimit is the default of WithTakeover.
	takeoverLimit = 30 * time.Second
)

// takeoverCounts are the totals of all scenes, by outcome.
type takeoverCounts map[string]int

// The outcomes of a crontab's tick. Any other tick counts only if it ran twice.
const (
	ranOnce         = "ran once"
	ranTwice        = "ran twice"
	lostWithWarning = "lost with a warning"
	lostInSilence   = "lost in silence"
	skippedByGocron = "skipped by the leader's gocron, as the job's options demand"
)

func (c takeoverCounts) String() string {
	var text strings.Builder
	for _, outcome := range slices.Sorted(maps.Keys(c)) {
		fmt.Fprintf(&text, "\n%7d %s", c[outcome], outcome)
	}
	return text.String()
}

// A takeoverChecker judges a scene that has ended.
type takeoverChecker struct {
	*takeoverScene
	counts     takeoverCounts
	callsOf    map[gocronTick][]*gocronCall
	runs       []*gocronCall // in the order of their starts
	runsOf     map[gocronTick][]*gocronCall
	violations []string
}

// check counts the scene's ticks by outcome, and returns its violations.
func (s *takeoverScene) check(counts takeoverCounts) []string {
	c := &takeoverChecker{takeoverScene: s, counts: counts,
		callsOf: make(map[gocronTick][]*gocronCall), runsOf: make(map[gocronTick][]*gocronCall)}
	for _, call := range s.calls {
		c.callsOf[call.gocronTick] = append(c.callsOf[call.gocronTick], call)
		if call.err == nil {
			c.runs = append(c.runs, call)
			c.runsOf[call.gocronTick] = append(c.runsOf[call.gocronTick], call)
		}
	}
	c.checkRepeats()
	c.checkSingletons()
	for i, j := range s.jobs {
		for at := j.offset; j.isCrontab() && at < lastChecked; at += j.period {
			exists := j.removed == 0 || at < j.removed-takeoverLimit
			if exists && at >= firstChecked {
				c.checkTick(gocronTick{i, at})
			}
		}
	}
	return c.violations
}

// judge counts a deviation by its excuse. Without one, it is a violation.
func (c *takeoverChecker) judge(tick gocronTick, deviation, excuse string) {
	if excuse == "" {
		excuse = "NO EXCUSE"
		c.violations = append(c.violations, fmt.Sprint(tick, ": ", deviation))
	}
	c.counts[deviation+": "+excuse]++
}

func (c *takeoverChecker) checkRepeats() {
	for _, run := range c.runs {
		if run != c.runsOf[run.gocronTick][0] {
			c.counts[ranTwice]++
			c.judge(run.gocronTick, ranTwice, c.excuseRepeat(run))
		}
	}
}

// checkSingletons checks that no replica starts a singleton during its run on another.
func (c *takeoverChecker) checkSingletons() {
	last := make(map[int]*gocronCall)
	for _, run := range c.runs {
		earlier := last[run.job]
		last[run.job] = run
		if c.jobs[run.job].singleton == 0 || earlier == nil || earlier.by == run.by {
			continue
		}
		if run.answered < c.ended(earlier) {
			c.judge(run.gocronTick, "overlapped its singleton", c.excuseOverlap(earlier, run))
		}
	}
}

// checkTick checks that a crontab's tick has a run or a warning, and what an event has cost it.
func (c *takeoverChecker) checkTick(tick gocronTick) {
	runs := c.runsOf[tick]
	warning, named := c.warningOf(tick)
	switch {
	case len(runs) > 1:
	case len(runs) == 1:
		c.counts[ranOnce]++
		c.checkCost(tick, costOf(runs[0]))
	case c.mode(tick.job) == gocron.LimitModeReschedule && c.metBusyLeader(tick):
		c.counts[skippedByGocron]++
	case named && warning.written:
		c.counts[lostWithWarning]++
		c.checkCost(tick, costsTicks)
	default:
		c.counts[lostInSilence]++
		c.judge(tick, lostInSilence, c.excuseSilence(tick))
	}
}

func costOf(run *gocronCall) cost {
	switch wait := run.answered - run.asked; {
	case wait <= confirmTime:
		return costsNothing
	case wait <= takeoverLimit:
		return costsDelay
	}
	return costsTicks
}

// checkCost compares what has happened to a tick with the row of the single event at its time.
func (c *takeoverChecker) checkCost(tick gocronTick, got cost) {
	if !c.single || c.jobs[tick.job].period < takeoverLimit {
		return
	}
	event := c.eventAt(tick)
	if got > event.cost {
		c.judge(tick, fmt.Sprintf("%s cost %v", event.name, got), c.excuseCost(tick))
	}
}

// eventAt returns the costliest event that can have met a tick on its way to a run.
func (c *takeoverChecker) eventAt(tick gocronTick) takeoverEvent {
	until := tick.at + c.skew
	for _, call := range c.callsOf[tick] {
		until = max(until, call.asked+confirmTime)
	}
	worst := takeoverEvent{name: "no event"}
	for _, e := range c.events {
		if e.from <= until && tick.at <= e.to && e.cost >= worst.cost {
			worst = e.takeoverEvent
		}
	}
	return worst
}
