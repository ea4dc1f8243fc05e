package nodeplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// parse reads a list with one letter for each node. Joining nodes are in lower case, and "p" is a
// placeholder.
func parse(text string) (l List) {
	for i, letter := range strings.Split(text, "") {
		addr := strings.ToUpper(letter)
		if letter == "p" {
			addr = fmt.Sprint(placeholderPrefix, i)
		}
		if l.Addrs = append(l.Addrs, addr); addr != letter {
			l.Joining = append(l.Joining, addr)
		}
	}
	return l
}

// format is the reverse of parse, for a whole plan. A reset that pauses locks ends with "!".
func format(plan []Deploy) string {
	var steps []string
	for _, d := range plan {
		if d.Admit != nil {
			steps = append(steps, "admit "+strings.Join(d.Admit, ""))
		}
		if d.Reset != nil {
			steps = append(steps, "reset "+strings.Join(d.Reset, ""))
		}
		if d.Pauses {
			steps[len(steps)-1] += "!"
		}
		text := ""
		for _, addr := range d.Addrs {
			switch {
			case IsPlaceholder(addr):
				addr = "p"
			case slices.Contains(d.Joining, addr):
				addr = strings.ToLower(addr)
			}
			text += addr
		}
		steps = append(steps, text)
	}
	return strings.Join(steps, "; ")
}

func TestPlans(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ from, to, down, want string }{
		{"ABC", "CAB", "", ""},
		{"A", "ABC", "", "admit B; ABc; ABC"},
		{"ABC", "ABCDE", "", "ABCDe; ABCDE"},
		{"ABC", "ABD", "", "ABd; ABD"},
		{"ABC", "ABD", "C", "ABd; ABD"},
		{"ABCDE", "ABCFG", "DE", "ABCfg; ABCFG"},
		{"ABC", "ADE", "", "ABd; ABD; ADe; ADE"},
		{"ABC", "ADE", "B", "ACd; ACD; ADe; ADE"},
		{"ABC", "DEF", "", "admit D; ABDef; ABDEf; DEf; DEF"},
		{"A", "DEF", "", "admit D; ADe; ADE; DEf; DEF"},
		{"A", "X", "", "admit X; AXp; reset X!; X"},
		{"ABC", "X", "", "admit X; ABXpp; reset X!; X"},
		{"ABC", "A", "", "ABp; reset A!; A"},
		{"ABCDE", "ABC", "", "ABCDp; reset AB; ABC"},
		{"ABC", "ABCD", "", "ABCd; ABCD"},
		// From the middle of a change, forward and back.
		{"ABc", "ABC", "", "ABC"},
		{"AXp", "X", "", "reset X!; X"},
		{"ABd", "ABC", "", "ABC"},
		{"ABc", "A", "", "reset A!; A"},
	} {
		plan, err := Plan(parse(tt.from), parse(tt.to).Addrs, parse(tt.down).Addrs...)
		if got := format(plan); got != tt.want || err != nil {
			t.Errorf("%s to %s with %q down: got %q, %v; want %q", tt.from, tt.to, tt.down, got, err,
				tt.want)
		}
	}
}

func TestNodesMustBeEmptyBeforeTheyAreSwitchedOn(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ from, to, want string }{
		{"ABC", "DEF", "[[] [E] [] [F]]"},
		{"ABd", "ABC", "[[C]]"},
	} {
		plan, err := Plan(parse(tt.from), parse(tt.to).Addrs)
		var empty [][]string
		for _, d := range plan {
			empty = append(empty, d.Empty)
		}
		if got := fmt.Sprint(empty); got != tt.want || err != nil {
			t.Errorf("%s to %s: got %s, %v; want %s", tt.from, tt.to, got, err, tt.want)
		}
	}
}

// The model "lists" checks that plans are safe. This test checks that there is one, and that no
// deploy has to wait for a quarantine.
func TestEachDeployStartsWithAVotingMajority(t *testing.T) {
	t.Parallel()
	for n := 1; n <= MaxNodes; n++ {
		for m := 1; m <= MaxNodes; m++ {
			for shared := range min(n, m) + 1 {
				from, to := "ABCDEFG"[:n], "ABCDEFG"[:shared]+"STUVWXY"[:m-shared]
				plan, err := Plan(parse(from), parse(to).Addrs)
				if err != nil {
					t.Errorf("%s to %s: %v", from, to, err)
				}
				voting := parse(from).Addrs
				for _, d := range plan {
					on := Without(d.Addrs, d.Joining)
					if waiting := Without(Without(on, voting), d.Admit); 2*(len(on)-len(waiting)) <=
						len(d.Addrs) {
						t.Errorf("%s to %s: %s waits for %v", from, to, format(plan), waiting)
					}
					voting = on
				}
				if got := strings.Join(voting, ""); got != to {
					t.Errorf("%s to %s: %s ends with %s", from, to, format(plan), got)
				}
			}
		}
	}
}

func TestErrors(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		from           List
		to, down, want string
	}{
		{parse(""), "A", "", "the present list has 0 nodes"},
		{parse("A"), "", "", "the target list has 0 nodes"},
		{parse("A"), "ABCDEFGH", "", "the target list has 8 nodes; it needs 1 to 7"},
		{parse("A"), "ABB", "", "the target list has a node twice"},
		{parse("A"), "ABp", "", "a placeholder can only be a joining node"},
		{List{Addrs: []string{"A"}, Joining: []string{"B"}}, "C", "", "not in the present list"},
		{parse("Abc"), "ABC", "", "no majority of the present nodes"},
		{parse("ABC"), "ADE", "BC", "no majority of the present nodes"},
		{parse("ABC"), "A", "A", "no majority of the target nodes"},
	} {
		plan, err := Plan(tt.from, parse(tt.to).Addrs, parse(tt.down).Addrs...)
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v to %s: got %q, %v; want %q", tt.from, tt.to, format(plan), err, tt.want)
		}
	}
}
