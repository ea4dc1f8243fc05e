package ticksim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

// A gocronTick is a job's scheduled time, or the time of a RunNow. Like all times in this file, it
// counts from the start of the scene.
type gocronTick struct {
	job int
	at  time.Duration
}

func (k gocronTick) String() string { return fmt.Sprintf("job%d@%v", k.job, k.at) }

// A gocronCall is a call of IsLeader that has returned.
type gocronCall struct {
	gocronTick
	by              string
	asked, answered time.Duration
	skew            time.Duration // of the replica's clock
	led             bool          // the replica was the leader when gocron asked
	option          bool          // the replica takes over ticks
	thawed          bool          // a freeze of the replica had just ended
	err             error
}

// waited reports whether the call took longer than a leader's confirmation.
func (c gocronCall) waited() bool {
	return c.option && (!c.led || c.answered-c.asked > confirmTime)
}

// clock returns when gocron asked, by the replica's clock.
func (c gocronCall) clock() time.Duration { return c.asked + c.skew }

// A leaderTerm is a replica's term.
type leaderTerm struct {
	by, after    string // its leader, and the one before
	began, ended time.Duration
}

// A leaderFailure is the time at which a leader or its nodes failed, and the error of its clock.
type leaderFailure struct{ at, skew time.Duration }

// A leaseLoss is a call of a replica's Observer.Lost.
type leaseLoss struct {
	by string
	at time.Duration
}

// A faultVictim is a replica that failed or stopped, as leader or not.
type faultVictim struct {
	name string
	at   time.Duration
}

// confirmTime is the longest that a call takes on a healthy leader.
const confirmTime = 10 * time.Millisecond

// takeoverCounts are the totals of one kind of scene, by outcome.
type takeoverCounts map[string]int

const keptBothWays = "kept both ways"

func (c takeoverCounts) String() string {
	var text strings.Builder
	for _, outcome := range slices.Sorted(maps.Keys(c)) {
		fmt.Fprintf(&text, "\n%7d %s", c[outcome], outcome)
	}
	return text.String()
}

// runs returns the calls that got a yes.
func (s *takeoverScene) runs() map[gocronTick][]gocronCall {
	runs := make(map[gocronTick][]gocronCall)
	for _, c := range s.calls {
		if c.err == nil && c.at < s.end.Sub(s.began) {
			runs[c.gocronTick] = append(runs[c.gocronTick], c)
		}
	}
	return runs
}

// compare returns the ticks that only the option has lost or repeated.
func (s *takeoverScene) compare(plain *takeoverScene, counts takeoverCounts) (violations []string) {
	judge := func(tick gocronTick, fault, excuse string) {
		if excuse == "" {
			violations = append(violations, fmt.Sprintf("%v is %s only with the option", tick, fault))
		} else {
			counts[fault+" only with the option: "+excuse]++
		}
	}
	with, without := s.runs(), plain.runs()
	for tick, runs := range with {
		switch n := len(without[tick]); {
		case len(runs) > 1 && n > 1:
			counts["repeated both ways"]++
		case len(runs) > 1:
			judge(tick, "repeated", s.excuseRepeat(runs))
		case n == 0:
			counts["lost only without the option"]++
		case n > 1:
			counts["repeated only without the option"]++
		default:
			counts[keptBothWays]++
		}
	}
	for tick, runs := range without {
		// A replica counts limited runs itself, so a tick that it takes over replaces a later one.
		switch lost := len(with[tick]) == 0 && len(runs) == 1 && s.jobs[tick.job].runs == 0; {
		case lost && s.wasCanceledByEdit(tick):
			judge(tick, "lost", "an edit canceled the leader's confirmation")
		case lost:
			judge(tick, "lost", s.excuseLoss(runs[0], plain))
		}
	}
	return violations
}

// wasCanceledByEdit reports whether Update or RemoveJob canceled the leader's call for a tick
// before the nodes had confirmed it. Random delays decide that race, so the two scenes can differ.
func (s *takeoverScene) wasCanceledByEdit(tick gocronTick) bool {
	return slices.ContainsFunc(s.calls, func(c gocronCall) bool {
		return c.gocronTick == tick && c.led && !c.waited() && s.wasEdited(c)
	})
}

// wasEdited reports whether Update or RemoveJob of its job has canceled the call. After an Update,
// gocron then skips the job's next tick, however long the call had waited.
func (s *takeoverScene) wasEdited(call gocronCall) bool {
	return errors.Is(call.err, context.Canceled) &&
		slices.Contains(s.edits, gocronTick{call.job, call.answered})
}

// excuseRepeat returns why the option could not prevent a tick's last run, or "".
func (s *takeoverScene) excuseRepeat(runs []gocronCall) string {
	last := runs[len(runs)-1]
	switch {
	case !last.option:
		return "the replica lacks the option"
	case s.looksPunctual(last, runs[0].answered):
		return "a returning leader took a singleton's queued tick for a new one"
	}
	return ""
}

// looksPunctual reports whether nothing shows a leader that a call has been in a singleton's queue
// since the given time: the call comes early in a second, and gocron has asked for other jobs.
func (s *takeoverScene) looksPunctual(call gocronCall, since time.Duration) bool {
	const cronDelay = 250 * time.Millisecond
	wasQueued := s.limit == 0 && s.mode(call.job) == gocron.LimitModeWait &&
		call.clock()-call.at > guard
	askedForOthers := slices.ContainsFunc(s.calls, func(c gocronCall) bool {
		return c.by == call.by && c.job != call.job && since < c.asked && c.answered < call.asked
	})
	return call.led && wasQueued && askedForOthers && call.clock()%time.Second < cronDelay
}

// checkRepeats counts the repeated ticks by their cause, and returns those that gocron has asked
// for in time. A clock is no excuse.
func (s *takeoverScene) checkRepeats(counts takeoverCounts) (violations []string) {
	for tick, runs := range s.runs() {
		last := runs[len(runs)-1]
		prefix := fmt.Sprintf("repeats (option in the scene %v, on the replica %v): ",
			s.option, last.option)
		switch late := last.clock()-tick.at > guard; {
		case len(runs) == 1:
		case late && last.thawed:
			counts[prefix+"gocron asked late, after a freeze"]++
		case late && s.mode(tick.job) == gocron.LimitModeWait:
			counts[prefix+"gocron asked late, from its queue"]++
		default:
			violations = append(violations, fmt.Sprintf("%s%v ran again on %s", prefix, tick, last.by))
		}
	}
	return violations
}

// seemsQueued reports whether a leader has had an earlier term, and the call is its first since the
// runs of that term, or is late. A RunNow can look like a late crontab, or make a DurationJob
// look like one.
func (s *takeoverScene) seemsQueued(call gocronCall) bool {
	var ranEarlier, ranLast, ranNow bool
	began := s.termAt(call.asked).began
	for _, c := range s.calls {
		if c.by == call.by && c.answered <= call.asked-guard/2 {
			ranLast = c.err == nil && c.answered < began
			ranEarlier = ranEarlier || ranLast
			if c.job == call.job {
				ranNow = ranLast &&
					(ranNow || slices.Contains(s.manual, c.at) || slices.Contains(s.manual, call.at))
			}
		}
	}
	late := call.clock()-call.at.Truncate(time.Second) > guard/2 && call.clock()-call.at > confirmTime
	return ranLast || ranNow || (ranEarlier && late)
}

// ranAlike reports whether this scene has the same run, on the same replica and at the same time.
func (s *takeoverScene) ranAlike(run gocronCall) bool {
	return slices.ContainsFunc(s.calls, func(c gocronCall) bool {
		return c.err == nil && c.gocronTick == run.gocronTick && c.by == run.by &&
			(c.answered-run.answered).Abs() < confirmTime
	})
}

// termAt returns the last term that has begun by the given time.
func (s *takeoverScene) termAt(at time.Duration) (last leaderTerm) {
	for _, t := range s.terms {
		if t.began <= at {
			last = t
		}
	}
	return last
}

// lastVictim returns the replica that has last failed by the given time.
func (s *takeoverScene) lastVictim(at time.Duration) (name string) {
	for _, v := range s.victims {
		if v.at <= at {
			name = v.name
		}
	}
	return name
}

// compareElections returns how the elections before a run differ in the other scene, or "". Which
// standby wins, and when, depends on random delays that no seed fixes.
func (s *takeoverScene) compareElections(run gocronCall, other *takeoverScene) string {
	theirs := other.termAt(run.answered)
	same := func(t leaderTerm) bool {
		return t.by == theirs.by && t.after == theirs.after &&
			(t.began-theirs.began).Abs() < time.Second && !s.wasEndedByFault(t, run.asked)
	}
	switch {
	case same(s.termAt(run.asked)) && s.lastVictim(run.asked) != other.lastVictim(run.asked):
		return "the last fault met another replica"
	case same(s.termAt(run.asked)):
		return ""
	case same(s.termAt(run.asked + time.Second)):
		return "the same leader was elected a moment later"
	}
	return "other leaders were elected"
}

// wasEndedByFault reports whether a term had lost its lease by the given time, after a fault. Two
// terms that begin a moment apart also renew their leases apart, so the same freeze can end only
// one of them. A loss without a recent fault may be caused by the option, and does not count.
func (s *takeoverScene) wasEndedByFault(t leaderTerm, by time.Duration) bool {
	return slices.Contains(s.losses, leaseLoss{t.by, t.ended}) && t.ended <= by &&
		s.failedWithin(max(t.began, t.ended-redlock.DefaultTTL), t.ended)
}

// withinGuard reports whether a call would be refused without the option too, because another
// replica has just started a run. The replicas' clocks can widen the guard.
func (s *takeoverScene) withinGuard(call gocronCall) bool {
	return slices.ContainsFunc(s.calls, func(c gocronCall) bool {
		ranBefore := c.err == nil && c.by != call.by && c.asked < call.asked
		nearOnNodes := call.asked-c.asked <= guard+s.skew+confirmTime
		nearByOwnClocks := call.clock()-c.clock() <= guard+time.Millisecond
		return ranBefore && (nearOnNodes || nearByOwnClocks)
	})
}

// excuseLoss returns why a tick is lost although the plain scene has run it, or "".
func (s *takeoverScene) excuseLoss(run gocronCall, plain *takeoverScene) string {
	if why := s.compareElections(run, plain); why != "" {
		// Other elections excuse no tick that a leader with the option has refused.
		i := slices.IndexFunc(s.calls, func(c gocronCall) bool {
			return c.gocronTick == run.gocronTick && c.led && c.option &&
				c.answered-c.asked <= confirmTime && errors.Is(c.err, redlock.ErrHeld)
		})
		if i < 0 {
			return why
		}
		if run = s.calls[i]; s.withinGuard(run) {
			return why + ", and it was within their guard"
		}
	}
	tick, leader := run.gocronTick, s.termAt(run.asked)
	due := min(tick.at, run.clock()) // by the leader's clock, also for a RunNow
	if due%time.Second < guard/2 {
		due = due.Truncate(time.Second)
	}
	if s.failedWithin(run.asked, run.asked+confirmTime) || run.answered-run.asked > confirmTime {
		return "a fault met the leader's confirmation"
	}
	for _, c := range s.calls {
		sameJob := c.job == tick.job
		if c.by == leader.by && c.err != nil && c.option && c.answered-c.asked > guard/5 &&
			c.answered <= run.asked && run.asked-c.answered < guard/2 {
			return "it may have been queued behind a call that had just waited in vain"
		}
		if c.by == leader.by && c.option && errors.Is(c.err, redlock.ErrHeld) &&
			(c.answered-leader.ended).Abs() < confirmTime && leader.ended <= run.asked &&
			run.asked < leader.ended+time.Second {
			return "a leader that doubted its queue had just resigned, and no standby followed"
		}
		// In seed 262230428, a fast leader starts its tick of 08.2 when its clock shows 08.6, and then
		// steps down. The guard after that mark refuses its successor's ticks of 08.4 and 08.6.
		reached := min(c.answered+c.skew, c.clock()+guard)
		if s.kind == wrongClocks && c.err == nil && c.by != leader.by && c.asked < run.asked &&
			reached >= due {
			return "an earlier leader's fast clock had reached it"
		}
		if c.gocronTick == tick && c.by == leader.by && c.option && s.seemsQueued(c) {
			return "a leader that had returned could not rule out an old tick in its queue"
		}
		if c.by != leader.by || c.at > tick.at || c.gocronTick == tick || (!sameJob && s.limit == 0) {
			continue
		}
		busyUntil := c.answered + s.skew
		if c.err == nil && s.mode(c.job) != 0 {
			busyUntil += s.jobs[c.job].takes
		}
		switch {
		case sameJob && s.wasEdited(c) && tick.at <= c.answered+c.skew+s.jobs[c.job].period:
			return "gocron skipped it after an Update"
		case c.waited() && busyUntil >= tick.at:
			return "an earlier tick was waiting or running late"
		case c.err == nil && busyUntil >= tick.at && !plain.ranAlike(c):
			return "it was displaced by a run that the plain scene lacks"
		}
	}
	return ""
}

// checkCrontabs returns the ticks of crontabs that single faults have cost.
func (s *takeoverScene) checkCrontabs(counts takeoverCounts) (violations []string) {
	if s.kind != singleFaults {
		return nil
	}
	runs := s.runs()
	for i, j := range s.jobs {
		if j.period < 30*time.Second || j.offset%time.Second != 0 || j.runs > 0 || j.removed {
			continue
		}
		for at := time.Minute + j.offset; at < s.end.Sub(s.began); at += j.period {
			switch tick := (gocronTick{i, at}); {
			case len(runs[tick]) > 0:
				counts["crontabs: run"]++
			case s.followsRunNow(at):
				counts["crontabs: displaced by a RunNow"]++
			case s.wasCanceledByEdit(tick):
				counts["crontabs: an Update canceled the leader's confirmation"]++
			case s.wasOnLeader(at):
				counts["crontabs: queued or starting on the failing leader, or within its guard"]++
			default:
				violations = append(violations, fmt.Sprint(tick, " did not run"))
			}
		}
	}
	return violations
}

// followsRunNow reports whether a RunNow can have displaced the tick. On a standby it can wait up
// to the limit. On the leader it can displace the tick before, for which the standbys then wait.
func (s *takeoverScene) followsRunNow(tick time.Duration) bool {
	return slices.ContainsFunc(s.manual,
		func(at time.Duration) bool { return at-time.Second < tick && tick < at+33*time.Second })
}

// wasOnLeader reports whether a leader failed while it was starting the tick or had it queued, or
// just after it had started another job.
func (s *takeoverScene) wasOnLeader(tick time.Duration) bool {
	from, to := time.Duration(0), confirmTime
	if s.busy {
		from = -guard
	}
	if s.limitMode == gocron.LimitModeWait {
		to = 7 * time.Second // the previous leader's shutdown
		for _, j := range s.jobs {
			to += j.takes
		}
	}
	return slices.ContainsFunc(s.failures,
		func(f leaderFailure) bool { return tick+from <= f.at+f.skew && f.at+f.skew < tick+to })
}

func (s *takeoverScene) failedWithin(from, to time.Duration) bool {
	return slices.ContainsFunc(s.failures,
		func(f leaderFailure) bool { return from <= f.at && f.at < to })
}
