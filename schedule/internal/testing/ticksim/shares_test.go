package ticksim

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"testing"
)

// shares says how often the simulations of one test used each excuse.
type shares struct {
	Due     int64          // ticks
	Excused map[string]int // by excuse.what
}

// recordsShares reports whether this run replaces the shares in testdata.
func recordsShares() bool { return os.Getenv("QUORUMLOCK_TICK_RECORD") != "" }

// checkShares compares the shares of a test with those in testdata, or records them there.
func checkShares(t *testing.T, got shares) {
	t.Helper()
	if len(got.Excused) == 0 {
		return
	}
	file := filepath.Join("testdata", t.Name()+".json")
	if recordsShares() {
		text, _ := json.MarshalIndent(got, "", "\t")
		if err := os.WriteFile(file, append(text, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	spare := 0.0
	if wholeDays() {
		spare = worstFault
	}
	for _, violation := range got.beyond(readShares(t, file), spare) {
		t.Error(violation)
	}
}

func readShares(t *testing.T, file string) (s shares) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil || s.Due == 0 {
		t.Fatalf("no shares in %s (%v): run many seeds with QUORUMLOCK_TICK_RECORD=1", file, err)
	}
	return s
}

// worstFault is about how many ticks one fault can cost: all replicas are down for eight minutes,
// and the nodes restart meanwhile. That alone can exceed the margin of a rare excuse. The nightly
// run has few seeds, and new ones, so it allows for one such fault more.
const worstFault = 30

// beyond describes the excuses whose share has doubled, unless chance explains that in this run or
// in the usual one. spare widens the margin for chance in this run.
func (s shares) beyond(usual shares, spare float64) (violations []string) {
	scale := float64(s.Due) / float64(usual.Due)
	for what, n := range s.Excused {
		before := float64(usual.Excused[what])
		limit := max(2*before*scale, byChance(before*scale)+spare, byChance(before)*scale)
		if float64(n) >= limit {
			violations = append(violations, fmt.Sprintf("%q was excused %d times in %d ticks,"+
				" want about %.0f and fewer than %.0f", what, n, s.Due, before*scale, limit))
		}
	}
	return violations
}

// byChance returns how large a count can get that is usually n. The margin is wide, because one
// fault can cost many ticks. It is below n from about 100 on.
func byChance(n float64) float64 { return n + 8*math.Sqrt(n) + 20 }

func TestADoubledShareFails(t *testing.T) {
	t.Parallel()
	usual := shares{Due: 10_000, Excused: map[string]int{"frequent": 200}}
	for _, c := range []struct {
		what  string
		n     int
		due   int64
		spare float64
		fails bool
	}{
		{"frequent", 4000, 100_000, 0, true},
		{"frequent", 4000, 100_000, worstFault, true},
		{"frequent", 3900, 100_000, 0, false},
		{"frequent", 10, 100, 0, false},
		{"frequent", 50, 100, 0, true},
		{"new", 5, 10_000, 0, false},
		{"new", 25, 10_000, 0, true},
		{"new", 25, 2000, worstFault, false},
		{"new", 50, 2000, worstFault, true},
	} {
		got := shares{Due: c.due, Excused: map[string]int{c.what: c.n}}.beyond(usual, c.spare)
		if (got != nil) != c.fails {
			t.Errorf("%+v: got the violations %q", c, got)
		}
	}
}

// An excuse that no test needs could only hide a fault.
func TestEachExcuseHasAShareOrAScene(t *testing.T) {
	t.Parallel()
	used := make(map[string]int)
	files, _ := filepath.Glob("testdata/Test*.json")
	for _, file := range files {
		maps.Copy(used, readShares(t, file).Excused)
	}
	for _, e := range allExcuses {
		if _, hasScene := excuseScenes[e]; !hasScene && used[e.what] == 0 && progressShares[e] == 0 {
			t.Errorf("no test is known to need %q: add it to excuseScenes, or delete it", e.what)
		}
	}
}
