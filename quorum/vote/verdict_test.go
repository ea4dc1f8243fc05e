package vote_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// parseVotes parses one letter per node, in the notation of testdata/verdict.txt.
func parseVotes(text string) []vote.Vote {
	votes := make([]vote.Vote, 0, len(text))
	for _, letter := range text {
		switch letter {
		case '.':
			votes = append(votes, vote.Vote{})
		case '+':
			votes = append(votes, vote.Vote{Kind: vote.Granted})
		case 'x':
			votes = append(votes, vote.Vote{Kind: vote.Failed})
		default:
			votes = append(votes, vote.Vote{Kind: vote.Refused, Holder: token(letter)})
		}
	}
	return votes
}

// token returns an owner token for a letter. Earlier letters win ties.
func token(letter rune) string { return fmt.Sprintf("ql1:host:1/%c", letter) }

// ourToken is the token of the contender under test.
var ourToken = token('m')

// formatVotes is the inverse of parseVotes.
func formatVotes(votes []vote.Vote) string {
	var text strings.Builder
	for _, v := range votes {
		switch v.Kind {
		case vote.Pending:
			text.WriteByte('.')
		case vote.Granted:
			text.WriteByte('+')
		case vote.Failed:
			text.WriteByte('x')
		case vote.Refused:
			text.WriteString(v.Holder[strings.LastIndexByte(v.Holder, '/')+1:])
		}
	}
	return text.String()
}

var standings = map[vote.Standing]string{
	vote.Unclear: "unclear", vote.Leads: "leads", vote.Trails: "trails",
}

func TestVerdictScript(t *testing.T) {
	t.Parallel()
	script, err := os.ReadFile("testdata/verdict.txt")
	if err != nil {
		t.Fatal(err)
	}
	cases := 0
	for i, line := range strings.Split(string(script), "\n") {
		line, _, _ = strings.Cut(line, "#")
		line = strings.ReplaceAll(line, "no quorum", "no_quorum")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		if len(fields) < 3 {
			t.Fatalf("line %d: %q: want votes, verdict, standing", i+1, line)
		}
		cases++
		votes, want := parseVotes(fields[0]), strings.ReplaceAll(fields[1], "_", " ")
		verdict := vote.Decide(votes)
		if verdict.String() != want {
			t.Errorf("line %d: Decide(%s) = %v, want %v", i+1, fields[0], verdict, want)
		}
		standing := "-"
		if verdict == vote.Split {
			standing = standings[vote.Stand(votes, ourToken)]
		}
		if standing != fields[2] {
			t.Errorf("line %d: Stand(%s) = %s, want %s", i+1, fields[0], standing, fields[2])
		}
	}
	if cases < 50 {
		t.Errorf("the script has %d cases, want all of them", cases)
	}
}

// drawVotes generates the votes of up to seven nodes, with a few other clients.
func drawVotes(t *rapid.T, kinds string) []vote.Vote {
	text := rapid.StringOfN(rapid.RuneFrom([]rune(kinds)), 1, 7, -1).Draw(t, "votes")
	return parseVotes(text)
}

// replaceVote returns a copy of votes with v at index i.
func replaceVote(votes []vote.Vote, i int, v vote.Vote) []vote.Vote {
	votes = slices.Clone(votes)
	votes[i] = v
	return votes
}

// possibleVotes returns the votes that a pending node can still give.
func possibleVotes() []vote.Vote { return parseVotes("+xabnz") }

func TestVerdictIsFinal(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		votes := drawVotes(t, "...++xabnz")
		verdict := vote.Decide(votes)
		if verdict == vote.Undecided {
			if !slices.Contains(votes, vote.Vote{}) {
				t.Fatalf("Decide(%s) is undecided, but no reply is pending", formatVotes(votes))
			}
			return
		}
		for i := range votes {
			if votes[i].Kind != vote.Pending {
				continue
			}
			for _, v := range possibleVotes() {
				after := replaceVote(votes, i, v)
				if got := vote.Decide(after); got != verdict {
					t.Fatalf("Decide(%s) = %v, but then Decide(%s) = %v",
						formatVotes(votes), verdict, formatVotes(after), got)
				}
			}
		}
	})
}

func TestHeldNeedsOneTokenOnAMajority(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		votes := drawVotes(t, ".+xabcnz")
		largest := 0
		count := make(map[string]int)
		for _, v := range votes {
			if v.Kind == vote.Refused {
				count[v.Holder]++
				largest = max(largest, count[v.Holder])
			}
		}
		held := vote.Decide(votes) == vote.Held
		if want := largest >= vote.Majority(len(votes)); held != want {
			t.Fatalf("Decide(%s): held is %v, with %d refusals by one token", formatVotes(votes), held,
				largest)
		}
	})
}

func TestWonNeedsAMajorityOfTheConfiguredNodes(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		votes := drawVotes(t, ".++xaz")
		granted := 0
		for _, v := range votes {
			if v.Kind == vote.Granted {
				granted++
			}
		}
		won := vote.Decide(votes) == vote.Won
		if want := 2*granted > len(votes); won != want {
			t.Fatalf("Decide(%s): won is %v, with %d of %d", formatVotes(votes), won, granted, len(votes))
		}
	})
}

func TestOrderOfNodesDoesNotMatter(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		votes := drawVotes(t, ".+xabnz")
		other := slices.Clone(votes)
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "order"), 0))
		r.Shuffle(len(other), func(i, j int) { other[i], other[j] = other[j], other[i] })
		if a, b := vote.Decide(votes), vote.Decide(other); a != b {
			t.Fatalf("Decide(%s) = %v, Decide(%s) = %v", formatVotes(votes), a, formatVotes(other), b)
		}
		if a, b := vote.Stand(votes, ourToken), vote.Stand(other, ourToken); a != b {
			t.Fatalf("Stand(%s) = %s, Stand(%s) = %s",
				formatVotes(votes), standings[a], formatVotes(other), standings[b])
		}
	})
}

// views returns the votes that each contender sees after all nodes have answered. holders has the
// holder of each node.
func views(holders []rune) map[rune][]vote.Vote {
	seen := make(map[rune][]vote.Vote)
	for _, me := range holders {
		if me == 'x' || seen[me] != nil {
			continue
		}
		votes := parseVotes(string(holders))
		for i, h := range holders {
			if h == me {
				votes[i] = vote.Vote{Kind: vote.Granted}
			}
		}
		seen[me] = votes
	}
	return seen
}

// If all contenders see the same votes, exactly one of them leads. That is why a split vote ends.
func TestExactlyOneLeads(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		holders := []rune(rapid.StringOfN(
			rapid.RuneFrom([]rune("abcdeghx")), 1, 7, -1).Draw(t, "holders"))
		seen := views(holders)
		var leaders []string
		for me, votes := range seen {
			switch vote.Stand(votes, token(me)) {
			case vote.Leads:
				leaders = append(leaders, string(me))
			case vote.Unclear:
				t.Fatalf("%s: the standing of %c is unclear, but all nodes have answered",
					string(holders), me)
			}
		}
		if len(seen) > 0 && len(leaders) != 1 {
			t.Fatalf("%s: %q lead, want one", string(holders), leaders)
		}
	})
}

// completions calls f with every possible outcome of the pending votes.
func completions(votes []vote.Vote, f func([]vote.Vote)) {
	i := slices.Index(votes, vote.Vote{})
	if i < 0 {
		f(votes)
		return
	}
	for _, v := range possibleVotes() {
		completions(replaceVote(votes, i, v), f)
	}
}

// If a contender leads or trails before all nodes have answered, no later reply changes that.
func TestStandingIsFinal(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		votes := drawVotes(t, ".+++xabnz")
		now := vote.Stand(votes, ourToken)
		if now == vote.Unclear {
			return
		}
		completions(votes, func(after []vote.Vote) {
			if got := vote.Stand(after, ourToken); got != now {
				t.Fatalf("Stand(%s) = %s, but then Stand(%s) = %s",
					formatVotes(votes), standings[now], formatVotes(after), standings[got])
			}
		})
	})
}

// naiveDecide is a reference implementation of Decide that tries every outcome of the pending
// votes.
func naiveDecide(votes []vote.Vote) vote.Verdict {
	first, same := vote.Undecided, true
	completions(votes, func(all []vote.Vote) {
		verdict := naiveFinalVerdict(all)
		same = same && (first == vote.Undecided || first == verdict)
		first = verdict
	})
	if !same {
		return vote.Undecided
	}
	return first
}

// naiveFinalVerdict returns the verdict after all nodes have answered.
func naiveFinalVerdict(votes []vote.Vote) vote.Verdict {
	count := make(map[vote.Vote]int)
	for _, v := range votes {
		count[v]++
	}
	for v, n := range count {
		if 2*n <= len(votes) {
			continue
		}
		switch v.Kind {
		case vote.Granted:
			return vote.Won
		case vote.Refused:
			return vote.Held
		}
	}
	voters := len(votes) - count[vote.Vote{Kind: vote.Failed}]
	if 2*voters <= len(votes) {
		return vote.NoQuorum
	}
	return vote.Split
}

func FuzzDecide(f *testing.F) {
	for _, seed := range []string{"...", "++.", "+ax", "ab.", "xx.", "+nxx.", "+abc.", "aabb.", "."} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if len(text) == 0 || len(text) > 6 {
			return
		}
		var clean strings.Builder
		for i := range len(text) {
			clean.WriteByte(".+xabnz"[text[i]%7])
		}
		for _, text := range []string{text, clean.String()} {
			if strings.Trim(text, ".+xabnz") != "" {
				continue
			}
			votes := parseVotes(text)
			if got, want := vote.Decide(votes), naiveDecide(votes); got != want {
				t.Errorf("Decide(%s) = %v, trying everything gives %v", text, got, want)
			}
		}
	})
}

func TestDecideHold(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		tally vote.Tally
		want  vote.HoldVerdict
	}{
		{"a majority still has our key", vote.Tally{Ours: 3, Pending: 2}, vote.HoldKept},
		{"two of five are not enough", vote.Tally{Ours: 2, Failed: 3}, vote.HoldUnknown},
		{"missing on a majority", vote.Tally{Nobody: 3, Ours: 2}, vote.HoldGone},
		{"another client's on a majority", vote.Tally{Rival: 3, Ours: 2}, vote.HoldGone},
		{"missing keys and other clients' keys add up", vote.Tally{Nobody: 2, Rival: 1},
			vote.HoldGone},
		{"too few answers either way", vote.Tally{Ours: 2, Nobody: 2, Failed: 1},
			vote.HoldUnknown},
		{"nothing yet", vote.Tally{Pending: 5}, vote.HoldUnknown},
	} {
		if got := vote.DecideHold(c.tally, 3); got != c.want {
			t.Errorf("%s: DecideHold(%+v) = %v, want %v", c.name, c.tally, got, c.want)
		}
	}
}

// The whole algorithm depends on any two majorities sharing a node.
func TestAnyTwoMajoritiesOverlap(t *testing.T) {
	t.Parallel()
	for n := 1; n <= vote.MaxNodes; n++ {
		m := vote.Majority(n)
		if 2*m <= n {
			t.Errorf("Majority(%d) = %d: two majorities need not overlap", n, m)
		}
		if 2*(m-1) > n {
			t.Errorf("Majority(%d) = %d: one less would do", n, m)
		}
	}
}

func TestUntilFree(t *testing.T) {
	t.Parallel()
	const s, h = time.Second, time.Hour
	for name, c := range map[string]struct {
		ttls         []time.Duration
		free, silent int
		want         time.Duration
	}{
		"the third of five keys decides":   {[]time.Duration{h, s, 3 * s, 2 * s, h}, 0, 0, 3 * s},
		"free nodes count":                 {[]time.Duration{h, s, 2 * s, h}, 1, 0, 2 * s},
		"silent nodes may be free":         {[]time.Duration{h, s, h}, 0, 2, s},
		"a key that never expires is last": {[]time.Duration{-1, h, -1}, 2, 0, h},
		"a majority is free":               {[]time.Duration{h, h}, 3, 0, 0},
	} {
		if got := vote.UntilFree(c.ttls, c.free, c.silent, 3); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
