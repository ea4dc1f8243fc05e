package report

import (
	"strings"
	"testing"
)

func sample() Table {
	t := Table{Title: "Things", Method: "what they are",
		Columns: []Column{{Name: "name", Text: true}, {Name: "count", Help: "how many"}}}
	t.Add("ünder", "5")
	t.Add("a|b", "12345678")
	t.Add("none")
	return t
}

func TestATableForATerminalIsAligned(t *testing.T) {
	t.Parallel()
	s := sample()
	want := `Things
what they are

- count: how many

name      count
ünder         5
a|b    12345678
none
`
	if got := s.String(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestLinesAreWrappedBetweenWords(t *testing.T) {
	t.Parallel()
	got := wrap("one two  three anotherlongword five", 9)
	if want := "one two\nthree\nanotherlongword\nfive"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for line := range strings.Lines(wrap(strings.Repeat("word ", 100), 20)) {
		if len(strings.TrimRight(line, "\n")) > 20 {
			t.Errorf("%q is too long", line)
		}
	}
}
