package mutants

const (
	claims = "./schedule"
	ticks  = "./schedule/internal/ticksim"

	// Only the tests about ticks, because a failure elsewhere would not show that they notice.
	miniTicks = "^TestMiniredis$/^tick$"
)

// claimed makes a mutant that a test about ticks has to notice.
func claimed(test string, m Mutant) Mutant {
	m.Package, m.Run = claims, "^("+test+")$"
	return m
}

func init() { All = append(All, tickRules...) }

// tickRules are the mutants of the rules by which a tick runs at most once, and is not lost.
var tickRules = []Mutant{
	claimed("TestATickEverySecondNeedNotWaitForACrowd", Mutant{Name: "a tick with little time waits for all",
		Rule: "a claim with less time left goes earlier",
		File: "schedule/claim.go",
		Old:  "rand.N(max(left/4, 1))", New: "rand.N(max(30*time.Second-left, 1))"}),
	claimed("TestPeersShareTheTicksAndDoNotSplitVotes", Mutant{Name: "no head start",
		Rule: "the replica that ranks first at a tick claims it before the others",
		File: "schedule/claim.go",
		Old:  "wait > 0 && c.peers", New: "false && c.peers"}),
	claimed("TestEachPeerThatIsGoneDelaysOneTick", Mutant{Name: "a head start for the dead",
		Rule: "a peer that lets its tick go is forgotten",
		File: "schedule/peers.go",
		Old:  "peer == first ||", New: "peer == first && false ||"}),
	claimed("TestACrowdOfTicksAllRun", Mutant{Name: "all ticks of an instant at once",
		Rule: "no more claims are made at once than the nodes can answer in time",
		File: "schedule/claim.go",
		Old:  "window.New(firstClaims, mostClaims,", New: "window.New(1<<20, 1<<20,"}),
	claimed("TestTheFirstClaimsWaitWhileOthersCome", Mutant{Name: "the first claims wait for nobody",
		Rule: "the first claims are sent when all ticks of the same instant have arrived",
		File: "schedule/gather.go",
		Old:  "now-last <= firstClaims", New: "now >= last"}),
	claimed("TestARivalIsNoSilence", Mutant{Name: "a rival is taken for a silent node",
		Rule: "claims are halved only if nodes do not answer in time, not because of a rival",
		File: "schedule/claim.go",
		Old:  "return window.Crossed", New: "return window.Badly"}),
	claimed("TestR1RefusalsAreNotRead", Mutant{Name: "refusals count as read",
		Rule: "a node that refused the claim proves nothing: a commit can still arrive there (R1)",
		File: "quorum/vote/ledger.go",
		Old:  "read := r.Answered && r.Granted && r.Knows", New: "read := r.Answered && r.Knows"}),
	claimed("TestT2TwoDeadClaimers", Mutant{Name: "marks of several owners added up",
		Rule: "a tick is taken only if one owner's mark is on a majority (R2)",
		File: "quorum/vote/ledger.go",
		Old:  "if n >= quorum {\n\t\t\treturn TickTaken",
		New:  "if n+len(marks)-1 >= quorum {\n\t\t\treturn TickTaken"}),
	claimed("TestT1ForgottenMarks|TestT1SomeMemory", Mutant{Name: "forgotten marks are no marks",
		Rule: "a missing mark counts only if the node's memory began before the tick (T1)",
		File: "quorum/vote/ledger.go",
		Old:  "read := r.Answered && r.Granted && r.Knows", New: "read := r.Answered && r.Granted"}),
	claimed("TestT4EarlyClaims", Mutant{Name: "early claims get votes, node",
		Rule: "a node votes for a tick only when it is due by the node's clock (T4)",
		File: "internal/testing/fakenode/tick.go",
		Old:  "case float64(r.now)/1000 < r.number(r.arg(10)):", New: "case r.now < 0:"}),
	{Name: "early claims get votes, script",
		Rule:    "a node votes for a tick only when it is due by the node's clock (T4)",
		File:    "internal/script/claim.lua",
		Old:     "local early = now / 1000 < tonumber(tick)",
		New:     "local early = false",
		Package: nodes, Run: miniTicks},
	{Name: "commit without the claim, script",
		Rule: "only the owner of the claim lock can commit the tick",
		File: "internal/script/commit.lua",
		Old:  "if holder ~= owner then", New: "if holder == '' then",
		Package: nodes, Run: miniTicks},
	claimed("TestT2TwoDeadClaimers", Mutant{Name: "foreign marks refuse, node",
		Rule: "a claim with a larger token replaces the marks of dead replicas (T2)",
		File: "internal/testing/fakenode/tick.go",
		Old:  "marked && r.tokenOf(mark) > r.number(r.arg(2))",
		New:  "marked && r.tokenOf(mark) != r.number(r.arg(2))"}),
	{Name: "older claims write over, script",
		Rule: "only a claim with a larger token replaces a mark (T2)",
		File: "internal/script/commit.lua",
		Old:  "> tonumber(fencing)", New: "> tonumber(fencing) * 2",
		Package: nodes, Run: miniTicks},
	claimed("TestT3LostAcknowledgements", Mutant{Name: "marks that are no answer are left for ever",
		Rule: "the first claim leaves another's mark; later ones replace marks of the dead (T2, T3)",
		File: "schedule/claim.go",
		Old:  "leave = leave && !a.marked", New: "leave = leave && !a.marked || leave"}),
	{Name: "a split over marks is fought out",
		Rule: "a claim that leaves a marked tick does not ask the same nodes again",
		File: "quorum/split.go",
		Old:  "case verdict != Split || a.leaves():", New: "case verdict != Split || a.leaves() && false:",
		Package: engine, Run: "^TestAClaimThatLeavesMarksDoesNotAskForThemAgain$"},
	claimed("TestT3LostAcknowledgements", Mutant{Name: "own attempts count",
		Rule: "a replica ignores its own marks of ticks that it did not start (T3)",
		File: "quorum/vote/ledger.go",
		Old:  `r.Owner == "" || ours(r.Owner)`, New: `r.Owner == "" || ours(r.Owner) && false`}),
	claimed("TestAWinnerThatDiesAtAnyMoment", Mutant{Name: "run lock before the commit",
		Rule: "a replica that dies before its commit leaves no run lock",
		File: "schedule/commit.go",
		Old:  "\tif committed, failed := c.commit(ctx, d, out, ttl, c.begins(d)); !committed {",
		New: "\tif c.overlap == OverlapSkip {\n\t\tl, _, _ := c.runLock(ctx, out, ttl)\n" +
			"\t\tdefer func() { _ = l.Unlock(ctx) }()\n\t}\n" +
			"\tif committed, failed := c.commit(ctx, d, out, ttl, c.begins(d)); !committed {"}),
	claimed("TestTheFirstTickAfterAnUpdateGoesByTheNewSchedule", Mutant{
		Name: "an updated job's old schedule names its ticks",
		Rule: "after an Update a bound Locker goes by the new schedule",
		File: "schedule/bind.go",
		Old:  "const learnEvery = 50 * time.Millisecond", New: "const learnEvery = time.Hour"}),
	claimed("TestTheLastInstantBeforeTheStop", Mutant{Name: "gocron stops at the stop",
		Rule: "all instants before WithStopAt run",
		File: "schedule/plan.go",
		Old:  "p.asked.stopAt.Add(max(mostGrace, p.asked.grace))", New: "p.asked.stopAt"}),
	claimed("TestAfterTheStop", Mutant{Name: "no stop",
		Rule: "no tick runs from WithStopAt on",
		File: "schedule/job.go",
		Old:  "if !at.Before(j.stopAt) {", New: "if at.IsZero() {"}),
	simulated(Mutant{Name: "commit on one node",
		Rule: "a tick runs only if its mark is on a majority",
		File: "quorum/tick.go",
		Old:  "return tally.Ours >= e.Quorum() && valid, errs, nil",
		New:  "return tally.Ours > 0 && valid, errs, nil"}),
	simulated(Mutant{Name: "run before the commit",
		Rule: "a tick is committed before it runs",
		File: "schedule/commit.go",
		Old:  "c.begins(d)); !committed {", New: "c.begins(d)); !committed && ctx.Err() != nil {"}),
	claimed("TestARunLockWithoutAQuorum", Mutant{Name: "a run lock without a quorum passes the tick over",
		Rule: "a tick is skipped only if another run has the run lock, not if too few nodes answer",
		File: "schedule/commit.go",
		Old:  "case errors.Is(err, redlock.ErrHeld):\n\t\t\treturn nil, stateSkip, err",
		New:  "case err != nil:\n\t\t\treturn nil, stateSkip, err"}),
	claimed("TestATickDoesNotBeginAfterALaterOne|TestWhoBeginsLaterHasTheLargerToken",
		Mutant{Name: "a run begins although its claim is over",
			Rule: "a run begins only while nobody can have claimed a later one",
			File: "schedule/commit.go",
			Old:  "if found.Votes >= c.access.Engine.Quorum() {", New: "if found.Votes >= 0 {"}),
	simulated(Mutant{Name: "taken is not believed",
		Rule: "a tick with a mark on a majority is not run again",
		File: "quorum/vote/ledger.go",
		Old:  "if proven[x]+unread >= quorum {", New: "if proven[x] > len(reads) {"}),
	elected(Mutant{Name: "the mark of the leader before is nothing, node",
		Rule: "a tick near a change of the leader does not run twice",
		File: "internal/testing/fakenode/tick.go",
		Old:  "missing >= 0 {", New: "missing > 60_000 {"}),
	elected(Mutant{Name: "a leader believes itself",
		Rule: "IsLeader asks a majority of the nodes at each tick",
		File: "schedule/elector.go",
		Old:  "case got.Verdict == quorum.HoldKept && lock.Remaining() > 0:",
		New:  "case lock.Remaining() > 0:"}),
}

// elected makes a mutant that an hour of simulated electors has to notice.
func elected(m Mutant) Mutant {
	m.Package, m.Run = ticks, "^TestElectors$"
	return m
}

// simulated makes a mutant that a night of simulated replicas has to notice.
func simulated(m Mutant) Mutant {
	m.Package, m.Run = ticks, "^TestTicks$"
	return m
}
