package model

import (
	"slices"

	"github.com/quorumlock/quorumlock/integration/model/fencing"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

const tokenFalls = "a token does not grow"

func fencingRows() []Row {
	return slices.Concat(fencingCounters(), fencingRestarts(), fencingDeletions())
}

func fencingRow(name, label string, c fencing.Config, w Want) Row {
	return Row{
		Name: "fencing/" + name, Label: label, Want: w,
		rules: c.Rules, sound: fencing.Sound(),
		check: func(limit int) search.Report { return fencing.Check(c, limit) },
	}
}

// fencingWith returns c with changed rules.
func fencingWith(c fencing.Config, change func(*fencing.Rules)) fencing.Config {
	change(&c.Rules)
	return c
}

func fencingCounters() []Row {
	// Two clients whose clocks are within one unit of the true time.
	duplicate := fencing.Config{
		Rules: fencing.Sound(), Attempts: 2, Behind: 1, Ahead: 1,
		FirstTime: 2, LastTime: 2, MaxTTL: 3, Duplicates: 1,
	}
	three := fencing.Config{
		Rules: fencing.Sound(), Attempts: 3, Behind: 1, FirstTime: 2, LastTime: 2, MaxTTL: 3,
	}
	repairs := fencing.Config{
		Rules: fencing.Sound(), Attempts: 2, Behind: 1, Ahead: 1,
		FirstTime: 2, LastTime: 3, MaxTTL: 3, Repairs: true, Lapses: 1,
	}
	repairsWithToken := repairs
	repairsWithToken.RepairWithToken = true

	keyGone := func(r *fencing.Rules) { r.RaiseOwnKey = false }
	return []Row{
		fencingRow("duplicate", "F1", duplicate, holds(94_484)),
		fencingRow("three clients", "", three, holds(891_331)),
		fencingRow("three clients/raise where the key is gone", "",
			fencingWith(three, keyGone), breaks(tokenFalls, 649_550)),
		fencingRow("repairs", "F3", repairs, holds(186_872)),
		fencingRow("repairs with the token", "F3", repairsWithToken, holds(168_465)),
	}
}

func fencingRestarts() []Row {
	// A node loses its fencing counter and later votes again. A clock may be ahead by MaxTTL.
	restart := fencing.Config{
		Rules: fencing.Sound(), Attempts: 2, Behind: 1, Ahead: 2,
		FirstTime: 2, LastTime: 4, MaxTTL: 2, Restarts: 1,
	}
	repairs := restart
	repairs.Ahead, repairs.Repairs, repairs.Lapses = 0, true, 1
	repairsWithToken := repairs
	repairsWithToken.RepairWithToken = true

	noClamp := func(r *fencing.Rules) { r.Clamp = false }
	return []Row{
		fencingRow("restart", "F2", restart, holds(965_244)),
		fencingRow("restart/no clamp", "F2",
			fencingWith(restart, noClamp), breaks(tokenFalls, 468_535)),
		fencingRow("restart, repairs", "F2 F3", repairs, holds(1_048_145)),
		fencingRow("restart, repairs with the token", "F2 F3", repairsWithToken, holds(946_216)),
	}
}

func fencingDeletions() []Row {
	// Nodes delete their counters at any time, and an admission can lower a floor.
	forget := fencing.Config{
		Rules: fencing.Sound(), Attempts: 2, Behind: 1, Ahead: 1,
		FirstTime: 2, LastTime: 3, MaxTTL: 3, Forgets: 2, Admits: 1,
	}
	// One node deletes its counter, and another loses it.
	restart := fencing.Config{
		Rules: fencing.Sound(), Attempts: 2, Behind: 1,
		FirstTime: 2, LastTime: 3, MaxTTL: 1, Forgets: 2, Restarts: 1,
	}
	repairs := forget
	repairs.Admits = 0
	repairs.Repairs, repairs.RepairWithToken, repairs.Lapses = true, true, 1

	noRaise := func(r *fencing.Rules) { r.ForgetRaises = false }
	anyCounter := func(r *fencing.Rules) { r.ForgetOnlyPast = false }
	return []Row{
		fencingRow("forget", "F4", forget, holds(81_416)),
		fencingRow("forget/the floor stays", "F4",
			fencingWith(forget, noRaise), breaks(tokenFalls, 21_020)),
		fencingRow("forget/a counter ahead of the clock", "F4",
			fencingWith(forget, anyCounter), breaks(tokenFalls, 53_494)),
		fencingRow("forget, restart", "F2 F4", restart, holds(227_584)),
		fencingRow("forget, repairs", "F3 F4", repairs, holds(484_313)),
	}
}
