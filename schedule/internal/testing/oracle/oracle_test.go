package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

func TestMain(m *testing.M) { seeded.Main(m) }

// fleetSizes lists the numbers of replicas on which each program runs.
var fleetSizes = []int{1, 3}

// skippedSeeds lists the seeds of TestPrograms that meet a gap of the rules, each with its
// diagnosis. The rules of safety still apply to them.
var skippedSeeds = map[uint64]string{}

func TestPrograms(t *testing.T) {
	t.Parallel()
	checkSeeds(t, long.Size[uint64](300, 20), func(seed uint64, replicas int) *trial {
		trial := newTrial(draw(seed), replicas)
		trial.safetyOnly = skippedSeeds[seed] != ""
		return trial
	})
}

func TestSafety(t *testing.T) {
	t.Parallel()
	checkSeeds(t, 2, func(seed uint64, replicas int) *trial { // TestPrograms covers the first seeds
		return &trial{program: draw(seed), replicas: replicas, safetyOnly: true}
	})
}

func TestOrdinaryPrograms(t *testing.T) {
	t.Parallel()
	checkSeeds(t, long.Size[uint64](50, 3), func(seed uint64, replicas int) *trial {
		return newTrial(drawOrdinary(seed), replicas)
	})
}

// checkSeeds runs a trial for each seed and fleet size, and limits the shares of rare races.
func checkSeeds(t *testing.T, usualCount uint64, trialOf func(seed uint64, replicas int) *trial) {
	first, seeds := seeded.Range(t, usualCount)
	users := make(map[*allowance][]uint64)
	var racy []uint64
	for seed := first; seed < first+seeds; seed++ {
		used := make(map[*allowance]bool)
		isRacy := false
		for _, replicas := range fleetSizes {
			t.Run(fmt.Sprintf("seed=%d/replicas=%d", seed, replicas), func(t *testing.T) {
				trial := trialOf(seed, replicas)
				checkTrial(t, seed, trial)
				isRacy = isRacy || (!t.Failed() && len(trial.mismatches) > 0)
				maps.Copy(used, trial.used)
			})
		}
		for a := range used {
			users[a] = append(users[a], seed)
		}
		if isRacy {
			racy = append(racy, seed)
		}
	}
	for _, a := range allowances {
		if len(users[a]) > 0 {
			checkShare(t, a, users[a], seeds)
		}
	}
	if limit := seeded.Cap(racyShare, seeds); len(racy) > limit {
		t.Errorf("the seeds %v match only a later run of plain gocron, want at most %d", racy, limit)
	}
}

// racyShare limits the seeds whose comparison needs another run of plain gocron.
const racyShare = 0.002

// checkTrial runs a trial once. It fails the test for each violation, unless plain gocron has only
// raced with itself.
func checkTrial(t *testing.T, seed uint64, trial *trial) {
	violations := seeded.Simulate(t, seed, trial.run)
	if len(violations) == 0 {
		return
	}
	text := fmt.Sprintf("\n%v\n%s", trial.program, strings.Join(violations, "\n"))
	found := violations[1:] // the first line names the trace
	onlyMismatches := len(found) > 0 && slices.Equal(found, trial.mismatches)
	if onlyMismatches && trial.matchesAnotherReference(t, seed) {
		t.Log("only a later run of plain gocron matches:", text)
		return
	}
	t.Error(text)
}

// checkShare logs how many of the seeds have needed an allowance, and limits that for a rare race.
func checkShare(t *testing.T, a *allowance, users []uint64, seeds uint64) {
	t.Logf("%5.2f %% of the seeds, such as %v: %v", 100*float64(len(users))/float64(seeds),
		users[:min(len(users), 2)], a)
	if limit := seeded.Cap(a.share, seeds); a.share > 0 && len(users) > limit {
		t.Errorf("the seeds %v need %q, want at most %d", users, a, limit)
	}
}

// The tested allowance comes last, so the audit uses it only if no other one applies. A seed does
// not fix the order of goroutines, so a program can need several runs. Each of them must pass.
func TestEachAllowanceIsNeeded(t *testing.T) {
	t.Parallel()
	long.Test(t)
	const runs = 200
	for i, a := range allowances {
		others, needed := slices.Delete(slices.Clone(allowances), i, i+1), false
		for run := 0; run < runs && !needed && !t.Failed(); run++ {
			trial := newTrial(draw(a.seed), fleetSizes[run%len(fleetSizes)])
			trial.granted = append(others, a)
			checkTrial(t, a.seed, trial)
			needed = trial.used[a]
		}
		if !needed && !t.Failed() {
			t.Fatalf("seed %d does not need %q: find another seed, or delete the allowance", a.seed, a)
		}
	}
}

func TestNothingExcusesASecondStart(t *testing.T) {
	t.Parallel()
	always := allow(runsTwice, func(*audit, *tick) bool { return true }, 0)
	a := &audit{trial: &trial{safetyOnly: true, granted: []*allowance{always}}}
	finished := run{version: &version{process: &process{}}, ending: returned}
	a.checkStarts(&tick{runs: []run{finished, finished}}) // it was also never due
	if len(a.violations) != 1 || !strings.Contains(a.violations[0], string(runsTwice)) {
		t.Errorf("got %q, want only %q", a.violations, runsTwice)
	}
}

func TestAnotherReferenceExcusesOnlyPlainGocron(t *testing.T) {
	t.Parallel()
	long.Test(t)
	const seed = 1
	trial, extra := newTrial(draw(seed), 1), event{class: ofCall, text: "only one side has it"}
	checkTrial(t, seed, trial)
	trial.want.events[extra]++
	if len(trial.compare()) == 0 || !trial.matchesAnotherReference(t, seed) {
		t.Error("plain gocron deviates once: want a mismatch, and then a match")
	}
	trial.got.events[extra]++
	if trial.matchesAnotherReference(t, seed) {
		t.Error("NewScheduler deviates once: got a match, want none")
	}
}

// This also shows that the comparison can fail.
func TestEachDifferenceIsNeeded(t *testing.T) {
	t.Parallel()
	long.Test(t)
	const seeds = 1000
	for i, d := range differences {
		others, needed := slices.Delete(slices.Clone(differences), i, i+1), false
		for seed := uint64(1); seed <= seeds && !needed; seed++ {
			needed = !draw(seed).Eventful && !passes(t, seed, others) && passes(t, seed, differences)
		}
		if !needed {
			t.Errorf("%d programs pass without the difference %q: delete it", seeds, d.title)
		}
	}
}

// passes reports whether a program shows only the allowed differences. A panic fails the test.
func passes(t *testing.T, seed uint64, allowed []difference) (ok bool) {
	failures := seeded.Simulate(t, seed, func(trace *seeded.Trace) []string {
		trial := newTrial(draw(seed), 3)
		trial.allowed = allowed
		ok = len(trial.run(trace)) == 0
		return nil
	})
	if len(failures) > 0 {
		t.Errorf("seed %d: %s", seed, strings.Join(failures, "\n"))
	}
	return ok
}
