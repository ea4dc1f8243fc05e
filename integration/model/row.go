package model

import (
	"fmt"
	"slices"

	"github.com/quorumlock/quorumlock/integration/model/search"
)

// A Row is one check of a model: the enabled rules, the bounds and the expected outcome.
type Row struct {
	Name  string // "model/check", unique
	Label string // see the package documentation; empty for an elementary rule
	Want  Want

	rules any // the model's Rules in this row; sound has all of them enabled
	sound any
	check func(limit int) search.Report
}

// Want is the expected outcome of a row.
type Want struct {
	// Violation is the violation that the search must find, or empty for none.
	Violation string
	// States is the number of states. If the search ends at a violation, States is the number seen
	// until then. That number depends on the order of the steps and is not compared.
	States int
	// Stuck is the number of states from which the goal cannot be reached. DeadEnds is how many of
	// those allow no further step.
	Stuck, DeadEnds int
}

func holds(states int) Want { return Want{States: states} }

func breaks(violation string, states int) Want {
	return Want{Violation: violation, States: states}
}

func stuck(states, stuck, deadEnds int) Want {
	return Want{States: states, Stuck: stuck, DeadEnds: deadEnds}
}

// Run runs the check of r.
func (r Row) Run() search.Report { return r.check(r.Want.limit()) }

// limit returns the state limit of the search. It leaves room for growth, so that the report can
// say by how much a model has grown.
func (w Want) limit() int { return 2*w.States + 1000 }

// Sound reports whether the row expects neither a violation nor stuck states.
func (w Want) Sound() bool { return w.Violation == "" && w.Stuck == 0 }

// Differs describes how a report differs from w. It returns "" if they agree.
func (w Want) Differs(r search.Report) string {
	switch {
	case r.Violation != w.Violation:
		return fmt.Sprintf("want %q, got %q", w.Violation, r.Violation)
	case w.Violation != "":
		return ""
	case !r.Exhausted:
		return fmt.Sprintf("not exhausted after %d states, want %d", r.States, w.States)
	case r.States != w.States:
		return fmt.Sprintf("%d states, want %d", r.States, w.States)
	case r.Stuck != w.Stuck || r.DeadEnds != w.DeadEnds:
		return fmt.Sprintf("%d stuck states with %d dead ends, want %d and %d",
			r.Stuck, r.DeadEnds, w.Stuck, w.DeadEnds)
	}
	return ""
}

// Outcome describes a report in a few words.
func Outcome(r search.Report) string {
	switch {
	case r.Violation != "":
		return "VIOLATION: " + r.Violation
	case !r.Exhausted:
		return "cut short"
	case r.Stuck > 0:
		return fmt.Sprintf("STUCK: %d states, %d dead ends", r.Stuck, r.DeadEnds)
	}
	return "holds"
}

// Table returns all rows, grouped by model. Rows with the same bounds are adjacent, starting with
// the row that enables all rules.
func Table() []Row {
	return slices.Concat(fencingRows(), guardRows(), lateRows(), retryRows(),
		waitRows(), leaderRows(), listsRows(), replicasRows(), minReplicasRows(), clusterRows(),
		recountRows(), lossRows(), addressRows(), mistakeRows(), requestRows(), tickRows(), voteRows())
}
