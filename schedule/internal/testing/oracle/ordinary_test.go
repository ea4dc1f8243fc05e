package oracle

import (
	"math/rand/v2"
	"slices"

	"github.com/go-co-op/gocron/v2"
)

// drawOrdinary draws what most services are: recurring jobs without bounds or an operator, through
// deploys, crashes and reloads. As in draw, the program of an even seed is eventful.
func drawOrdinary(seed uint64) program {
	random := rand.New(rand.NewPCG(seed, 1))
	for { // many programs fit
		d := &drawer{Rand: random, Eventful: seed%2 == 0, ordinaryJobs: true}
		if p := d.drawProgram(); p.isOrdinary() {
			return p
		}
	}
}

func (p program) isOrdinaryJob(j job) bool {
	return p.canRepeat(j) && !j.isRefused() && j.StopAt == 0 && j.SkipsBeat == 0
}

func (p program) isOrdinary() bool {
	isRare := func(a action) bool {
		keepsQueue := a.Verb == stopJobs && p.isCrowded(gocron.LimitModeWait)
		return keepsQueue || slices.Contains([]verb{edit, remove, removeByTag, cancelContext}, a.Verb)
	}
	return p.LimitMode != gocron.LimitModeReschedule && len(p.commands) == 0 &&
		!slices.ContainsFunc(p.actions, isRare) && !slices.ContainsFunc(p.jobs, p.mayOverflowHistory)
}

// mayOverflowHistory reports whether a job can have more ticks and manual runs than its history
// keeps. The audit needs the record of each.
func (p program) mayOverflowHistory(j job) bool {
	const historyLength = 20
	records := len(j.Times) + len(p.actionsOn(j, runNow))
	if j.Every > 0 {
		records += int(p.End/j.Every) + 1
	}
	if j.AtStart {
		records += slices.Max(fleetSizes) * (1 + len(p.actions))
	}
	return records > historyLength
}
