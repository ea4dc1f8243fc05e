package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
)

// This file decides which ticks an election may miss, by docs/elector.md and WithTakeover's doc.

// electionJob stands for all jobs of an election, because no two have a tick in common.
const electionJob = "crontabs"

// takeoverDelay is how late gocron may ask a standby for a tick that it is to take over.
const takeoverDelay = 250 * time.Millisecond

// A leaderGap is the time from a fault that ends a term until the next leader is elected.
type leaderGap struct {
	from, until            time.Time
	predecessor, successor string

	// The nodes cannot prove that a tick has not run if it was due by this time.
	unprovenUntil time.Time
}

// contains also counts a tick that was due just before the fault, and may have been about to start.
func (g *leaderGap) contains(tick time.Time) bool {
	return tick.After(g.from.Add(-electionGuard)) && !tick.After(g.until)
}

// record returns the runs so far. The group fails the test if they have a tick twice.
func (e *election) record() *ticktest.Record {
	record := new(ticktest.Record)
	for _, ev := range e.events("started") {
		record.Add(ticktest.Run{Job: electionJob, At: ev.Tick, Replica: ev.Replica, Began: ev.When})
	}
	return record
}

// judge checks the ticks that were due, and logs their numbers.
func (e *election) judge(due []time.Time) {
	missed := e.record().Missed(electionJob, due)
	for _, tick := range missed {
		if reason := e.reasonToMiss(tick); reason != "" {
			e.Logf("missed %s: %s", tick.Format(time.TimeOnly), reason)
		} else {
			e.Errorf("the tick at %s did not start", tick.Format(time.TimeOnly))
		}
	}
	if deposed := e.events("deposed"); len(e.gaps) == 0 && len(deposed) > 0 {
		e.Errorf("got %+v, want the leader to keep its lease", deposed)
	}
	for _, g := range e.gaps {
		e.Logf("%s followed %s, %v after the fault at %s", g.successor, g.predecessor,
			g.until.Sub(g.from).Round(time.Millisecond), g.from.UTC().Format("15:04:05.000"))
	}
	late := slices.DeleteFunc(e.events("started"), func(ev electionEvent) bool {
		return !slices.ContainsFunc(due, ev.Tick.Equal) || ev.When.Sub(ev.Tick) <= time.Second
	})
	e.Logf("%d ticks started, %d missed, %d over a second late",
		len(due)-len(missed), len(missed), len(late))
}

// reasonToMiss returns why a tick need not start, or "" if it must.
func (e *election) reasonToMiss(tick time.Time) string {
	for _, g := range e.gaps {
		switch {
		case e.endedEarlierCall("refused", g.successor, tick):
			return "the call may have been for an older tick, behind one that waited in vain"
		case !g.contains(tick):
		case testing.Short(): // a job's first call waits only if gocron is under 10 ms late
			return "a takeover depends on the machine's speed, so -short does not require it"
		case !tick.After(g.unprovenUntil):
			return "the nodes cannot prove that it has not run"
		case !e.wasAskedOnTime(g.successor, tick):
			return "gocron did not ask the new leader on time"
		case e.endedEarlierCall("started", g.predecessor, tick):
			return "the old leader started a job within the guard"
		}
	}
	return ""
}

// wasAskedOnTime reports whether gocron asked a replica's elector for a tick within takeoverDelay.
func (e *election) wasAskedOnTime(replica string, tick time.Time) bool {
	return slices.ContainsFunc(e.events("asked"), func(ev electionEvent) bool {
		return ev.Replica == replica && ev.Tick.Equal(tick) && ev.When.Sub(tick) < takeoverDelay
	})
}

// endedEarlierCall reports whether a replica started or refused an earlier tick so late that this
// was within the guard of the given one.
func (e *election) endedEarlierCall(kind, replica string, tick time.Time) bool {
	return slices.ContainsFunc(e.events(kind), func(ev electionEvent) bool {
		return ev.Replica == replica && ev.Tick.Before(tick) && ev.When.Sub(tick).Abs() <= electionGuard
	})
}
