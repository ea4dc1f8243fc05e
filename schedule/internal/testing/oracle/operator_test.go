package oracle

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// An operator gives the commands of a program, each from a client of its own.
type operator struct {
	record *record
	nodes  *redlocktest.Quorum
	given  []command
}

// A command is an operator's action with its result. The period of a pause lasts until Resume.
type command struct {
	action
	period
	tick schedule.Tick // from Trigger or Rerun
	err  error
}

func (o *operator) work() {
	p := o.record.program
	for _, a := range p.commands {
		time.Sleep(a.At - p.now())
		c := command{action: a, start: p.now()}
		c.tick, c.err = o.give(a)
		c.end = p.now()
		o.record.trace.Printf("operator", "%v %s %s returns %v", c.end, a.Verb, a.Job, c.err)
		o.given = append(o.given, c)
	}
}

func (o *operator) give(a action) (none schedule.Tick, _ error) {
	ctx, client := context.Background(), must(o.nodes.Client(redlock.Config{}))
	defer client.Close()
	switch a.Verb {
	case trigger:
		return schedule.Trigger(ctx, client, a.Job)
	case cancelRun:
		return none, schedule.Cancel(ctx, client, a.Job)
	case rerun:
		ticks := o.readHistory(a.Job)
		if i := slices.IndexFunc(ticks, needsRerun); i >= 0 {
			return schedule.Rerun(ctx, client, a.Job, ticks[i].Tick.At)
		}
		return none, schedule.ErrUnknownTick
	}
	if err := schedule.Pause(ctx, client, a.Job, ""); err != nil {
		return none, err
	}
	time.Sleep(a.For)
	return none, schedule.Resume(ctx, client, a.Job)
}

func needsRerun(r schedule.TickRecord) bool {
	return slices.Contains([]schedule.Fate{schedule.FateFailed, schedule.FateLost,
		schedule.FateMissed, schedule.FateSkipped, schedule.FatePaused}, r.Fate)
}

func (o *operator) readHistory(job string) []schedule.TickRecord {
	client := must(o.nodes.Client(redlock.Config{}))
	defer client.Close()
	return must(schedule.ReadHistory(context.Background(), client, job)).Ticks
}
