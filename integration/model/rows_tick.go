package model

import (
	"slices"

	"github.com/quorumlock/quorumlock/integration/model/search"
	"github.com/quorumlock/quorumlock/integration/model/tick"
)

const runsTwice = "T1 runs twice"

func tickRows() []Row {
	return slices.Concat(tickClaims(), tickProgress())
}

func tickRow(name, label string, c tick.Config, w Want) Row {
	return Row{
		Name: "tick/" + name, Label: label, Want: w,
		rules: c.Rules, sound: tick.Sound(),
		check: func(limit int) search.Report { return tick.Check(c, limit) },
	}
}

// tickWith returns c with changed rules.
func tickWith(c tick.Config, changes ...func(*tick.Rules)) tick.Config {
	for _, change := range changes {
		change(&c.Rules)
	}
	return c
}

// tickTwo returns a check in which two replicas claim one tick, with the given changes.
func tickTwo(changes ...func(*tick.Config)) tick.Config {
	c := tick.Config{Rules: tick.Sound(), Attempts: "AB", Ticks: 1}
	for _, change := range changes {
		change(&c)
	}
	return c
}

func tickCrash(c *tick.Config)   { c.Crashes++ }
func tickRestart(c *tick.Config) { c.Restarts++ }
func tickInTurn(c *tick.Config)  { c.InTurn = true }

func tickBallotOff(r *tick.Rules) { r.Ballot = false }

func tickClaims() []Row {
	two := tickTwo()
	late := func(c *tick.Config) { c.LateGrants = true }

	withoutKey := func(r *tick.Rules) { r.CommitOwnsKey = false }
	anyTime := func(r *tick.Rules) { r.RunWhileValid = false }
	return []Row{
		tickRow("two replicas", "", two, holds(17_743)),
		tickRow("two replicas/commit without the key", "",
			tickWith(two, withoutKey), breaks(runsTwice, 9_410)),
		tickRow("two replicas/no validity check", "",
			tickWith(two, anyTime), holds(17_743)),

		tickRow("late grants", "", tickTwo(late), holds(56_246)),
		tickRow("late grants/no validity check", "",
			tickWith(tickTwo(late), anyTime), breaks(runsTwice, 51_997)),
		tickRow("late grants, crash", "", tickTwo(late, tickCrash), holds(126_880)),
		tickRow("late grants, restart", "", tickTwo(late, tickRestart), holds(415_848)),
	}
}

func tickProgress() []Row {
	// Two replicas may die, one after the other, before the third starts.
	dead := tickTwo(tickInTurn, tickCrash, tickCrash)
	dead.Attempts = "ABC"
	down := tickTwo(tickCrash, func(c *tick.Config) { c.Down = 1 })
	lost := tickTwo(func(c *tick.Config) { c.Attempts, c.Losses = "AA", 2 })
	again := tickTwo(func(c *tick.Config) { c.Attempts = "AAB" })
	two := func(c *tick.Config) { c.Ticks = 2 }

	addUp := func(r *tick.Rules) { r.PerOwner = false }
	ownCount := func(r *tick.Rules) { r.OwnAttempts = false }
	newestRecord := func(r *tick.Rules) { r.KeepRecords = false }
	return []Row{
		tickRow("dead replicas", "T2", dead, holds(932_637)),
		tickRow("dead replicas/no ballot", "T2",
			tickWith(dead, tickBallotOff), stuck(1_727_220, 1_728, 0)),
		tickRow("dead replicas/records of all owners add up", "R2",
			tickWith(dead, addUp), stuck(912_477, 1_140, 0)),
		tickRow("crash, node down", "T2", down, holds(198_980)),

		tickRow("lost commits", "T3", lost, holds(17_781)),
		tickRow("lost commits/own attempts count", "T3",
			tickWith(lost, ownCount), stuck(16_303, 39, 0)),
		tickRow("two attempts", "T3", again, holds(602_709)),

		tickRow("two ticks", "T5", tickTwo(two), holds(100_050)),
		tickRow("two ticks/only the newest record", "T5",
			tickWith(tickTwo(two), newestRecord), stuck(94_176, 30, 0)),
		tickRow("two ticks, crash", "T5", tickTwo(two, tickCrash), holds(255_583)),
	}
}
