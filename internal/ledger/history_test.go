package ledger

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// All ticks of these tests are at this instant, in ms. The nodes are asked an hour later.
const (
	tickAt  = int64(1_764_403_200_000)
	askedAt = tickAt + 3_600_000
)

// A shelf is a node that has known the job for a day, and has this on record of the tick. The
// fields are the state and the owner of its mark, and the outcome and the owner of its course; "-":
// none.
func shelf(text string) *script.Job {
	j := &script.Job{Time: time.Duration(askedAt) * time.Millisecond, Planned: tickAt - 86_400_000,
		Since: time.Duration(tickAt-86_400_000) * time.Millisecond,
		Plan:  script.Plan{Keep: 20, Grace: 30 * time.Second, Words: "every day"}}
	if text == "silent" {
		return nil
	}
	f := strings.Fields(text)
	t := script.Tick{At: tickAt}
	if f[0] != "-" {
		t.Mark = script.Mark{Fencing: tokenOf(f[1]), State: f[0], Owner: f[1]}
	}
	if len(f) > 2 && f[2] != "-" {
		t.Course = script.Course{Fencing: tokenOf(f[3]), Attempt: 1, Outcome: f[2], Owner: f[3],
			Began: time.UnixMilli(tickAt + 5).UTC(), Took: time.Second}
	}
	if t.Mark.Owner != "" || t.Course.Owner != "" {
		j.Ticks = []script.Tick{t}
	}
	return j
}

// tokenOf is the fencing token of a claim: those of later letters are larger.
func tokenOf(owner string) uint64 { return uint64(tickAt)*1000 + uint64(owner[len(owner)-1]) }

// forgetful is a node that restarted without its memory after the tick.
func forgetful() *script.Job {
	j := shelf("-")
	j.Since += 30 * time.Hour
	j.Planned += 30 * 3_600_000
	return j
}

func TestFates(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		nodes []string
		want  Fate
		by    string
		say   int
	}{
		{"one node is enough for an end", []string{"-", "-", "once A ok A"}, FateDone, "A", 1},
		{"also if the others are silent", []string{"silent", "silent", "- - fail A"}, FateFailed, "A", 1},
		{"a run in a Locker", []string{"once A end A", "once A end A", "-"}, FateTaken, "A", 2},
		{"the end of the newest claim counts", []string{"- - fail B", "- - ok A", "- - ok A"},
			FateFailed, "B", 1},
		{"no end is on record", []string{"once A", "once A", "-"}, FateLost, "A", 2},
		{"an older version ran it", []string{"run A", "run A", "-"}, FateTaken, "A", 2},
		{"it was skipped", []string{"skip A", "skip A", "-"}, FateSkipped, "A", 2},
		{"a node missed that it was skipped", []string{"skip A", "once A", "once A"},
			FateSkipped, "A", 3},
		{"somebody closed it", []string{"miss A", "miss A", "-"}, FateMissed, "", 2},
		{"nobody had it", []string{"-", "-", "silent"}, FateMissed, "", 2},
		{"claimers died before they had a majority", []string{"once A", "once B", "-"},
			FateMissed, "", 1},
		{"a majority is silent", []string{"-", "silent", "silent"}, FateUnknown, "", 0},
		{"the silent node may have the second mark", []string{"once A", "-", "silent"},
			FateUnknown, "A", 1},
		{"an outcome of a later version", []string{"once A later A", "once A", "-"}, FateLost, "A", 2},
	} {
		var nodes []*script.Job
		for _, text := range c.nodes {
			nodes = append(nodes, shelf(text))
		}
		h := MergeJob(nodes, 0, tickAt)
		got := h.Ticks[0]
		if got.Fate != c.want || got.Replica != c.by || got.Nodes != c.say {
			t.Errorf("%s: got %v by %q, say %d nodes; want %v, %q, %d", c.name, got.Fate, got.Replica,
				got.Nodes, c.want, c.by, c.say)
		}
	}
}

// Whether a run is under way is seen by its lock, and only the newest one can be.
func TestOnlyTheNewestRunWithoutAnEndCanBeUnderWay(t *testing.T) {
	t.Parallel()
	var nodes []*script.Job
	for range 3 {
		j := shelf("once A")
		older := j.Ticks[0]
		older.At -= 60_000
		j.Ticks = append(j.Ticks, older)
		j.Holder = "A"
		nodes = append(nodes, j)
	}
	if h := MergeJob(nodes, 9); h.Ticks[0].Fate != FateRuns || h.Ticks[1].Fate != FateLost {
		t.Errorf("got %v, %v, want runs, lost", h.Ticks[0].Fate, h.Ticks[1].Fate)
	}
	nodes[0].Time = time.Duration(tickAt+1000) * time.Millisecond
	for _, j := range nodes {
		j.Holder, j.Time = "", nodes[0].Time
	}
	if h := MergeJob(nodes, 9); h.Ticks[0].Fate != FateRuns {
		t.Errorf("a second after its claim: got %v, want runs: the run lock comes last", h.Ticks[0].Fate)
	}
}

func TestARunIsSeenByItsLockWhereItsMarksWereForgotten(t *testing.T) {
	t.Parallel()
	knows, forgot := shelf("once A"), forgetful()
	nodes := []*script.Job{knows, forgot, shelf("-")}
	if got := MergeJob(nodes, 9).Ticks[0]; got.Fate != FateUnknown || got.Replica != "A" {
		t.Errorf("without the lock: got %v by %q, want unknown, and who it may be", got.Fate,
			got.Replica)
	}
	knows.Holder, forgot.Holder = "A", "A"
	if got := MergeJob(nodes, 9).Ticks[0]; got.Fate != FateRuns || got.Replica != "A" {
		t.Errorf("with the lock: got %v by %q, want that it runs", got.Fate, got.Replica)
	}
}

func TestWhatANodeDidNotListIsNotMissing(t *testing.T) {
	t.Parallel()
	full := shelf("run A") // it was asked for one tick, and has a newer one
	full.Ticks[0].At += 60_000
	old := shelf("run A")
	h := MergeJob([]*script.Job{full, full, old}, 1)
	if len(h.Ticks) != 1 || !h.Since.Equal(time.UnixMilli(tickAt+60_000-1)) {
		t.Errorf("got %+v, want only the tick that a majority can judge", h)
	}
	if h := MergeJob([]*script.Job{full, full, old}, 1, tickAt); h.Ticks[1].Fate != FateMissed {
		t.Errorf("asked for it: got %v, want missed", h.Ticks[1].Fate)
	}
}

func TestSinceIsWhenAMajorityRemembers(t *testing.T) {
	t.Parallel()
	knows, forgot, dropped := shelf("-"), forgetful(), shelf("-")
	dropped.Low = tickAt - 5
	for _, c := range []struct {
		nodes []*script.Job
		want  int64
	}{
		{[]*script.Job{knows, forgot, knows}, knows.Planned},
		{[]*script.Job{knows, forgot, dropped}, tickAt - 5},
		{[]*script.Job{knows, forgot, forgot}, forgot.Planned},
		{[]*script.Job{knows, nil, nil}, 0},
		{[]*script.Job{{}, {}, {}}, 0},
	} {
		got := MergeJob(c.nodes, 9).Since
		if got.IsZero() != (c.want == 0) || c.want != 0 && got.UnixMilli() != c.want {
			t.Errorf("got %v, want %v", got, time.UnixMilli(c.want).UTC())
		}
	}
}

// FuzzFates plays what can happen to a tick, and then reads it while nodes are silent or have lost
// their memory. What is read must be true, or unknown; and known if a majority can tell.
func FuzzFates(f *testing.F) {
	for seed := range uint64(200) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		dice := rand.New(rand.NewPCG(seed, 1))
		n := 1 + 2*dice.IntN(3)
		few := n - vote.Majority(n) // so many may fail
		some := func(count int) vote.Set {
			var set vote.Set
			for _, i := range dice.Perm(n)[:count] {
				set |= 1 << i
			}
			return set
		}
		marks := some(vote.Majority(n) + dice.IntN(few+1))
		story := []struct {
			mark, end string
			want      Fate
		}{{"once", "ok", FateDone}, {"once", "fail", FateFailed}, {"once", "-", FateLost},
			{"run", "-", FateTaken}, {"skip", "skip", FateSkipped}, {"once", "", FateMissed}}[dice.IntN(6)]
		if story.end == "" { // its claimer died before it had a majority
			marks = some(dice.IntN(vote.Majority(n)))
		}
		lost, silent := some(dice.IntN(few+1)), some(dice.IntN(n+1))
		var nodes []*script.Job
		var said []string
		known := 0 // nodes that answer and remember
		for i := range n {
			text := "- -"
			if marks.Has(i) {
				text = story.mark + " A"
			}
			if story.end != "-" && story.end != "" {
				text += " " + story.end + " A"
			}
			node := shelf(text)
			switch {
			case silent.Has(i):
				node, text = nil, "silent"
			case lost.Has(i):
				node, text = forgetful(), "lost"
			default:
				known++
			}
			nodes, said = append(nodes, node), append(said, text)
		}
		got := MergeJob(nodes, 0, tickAt).Ticks[0]
		ended := story.end != "-" && story.end != ""
		switch {
		case got.Fate != story.want && got.Fate != FateUnknown:
			t.Errorf("seed %d: %q: got %v, want %v", seed, said, got.Fate, story.want)
		case got.Fate == FateUnknown && (ended && known > 0 || known == n):
			t.Errorf("seed %d: %q: got unknown, want %v", seed, said, story.want)
		}
	})
}

func TestFatesInWords(t *testing.T) {
	t.Parallel()
	began := time.UnixMilli(tickAt)
	seen := make(map[string]bool)
	for fate := FateUnknown; fate <= FateLost; fate++ {
		if word := fate.String(); seen[word] || word == "" {
			t.Errorf("%d: %q is taken", fate, word)
		} else {
			seen[word] = true
		}
	}
	for want, f := range map[string]TickFate{
		"ran on a, attempt 2, for 3.1s": {Fate: FateDone, Replica: "a", Attempt: 2,
			Took: 3100900 * time.Microsecond},
		`failed on a\n after 12ms: \x1b[31m`: {Fate: FateFailed, Replica: "a\n",
			Took: 12 * time.Millisecond, Err: "\x1b[31m"},
		"ran on a for 1m0s; the outcome was not recorded": {Fate: FateTaken, Replica: "a",
			Began: began, Took: time.Minute},
		"taken by a; no result is recorded, and it may still be running": {Fate: FateTaken,
			Replica: "a"},
		"running on a": {Fate: FateRuns, Replica: "a", Attempt: 1},
	} {
		if got := f.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := fmt.Sprint(Fate(99)); got != "unknown" {
		t.Errorf("a fate of a later version: got %q", got)
	}
}
