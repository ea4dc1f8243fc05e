package script

import (
	_ "embed"
	"fmt"
	"strings"
)

//go:embed pruned.lua
var prunedText string

//go:embed hold.lua
var holdText string

//go:embed unrecorded.lua
var unrecordedText string

// The scripts that keep ticks in a job's history, and that count the ticks which it lacks.
var (
	Hold = newScriptWithMany("hold", prunedText+holdText,
		shape{keys: 1, args: 3, ownKeys: 1, ownArgs: 3})
	Unrecorded = newScriptWithMany("unrecorded", prunedText+unrecordedText,
		shape{keys: 1, args: 2, ownKeys: 1, ownArgs: 2})
)

// MaxSpans is how many spans a node keeps of a job. One more displaces the one that ended first.
const MaxSpans = 8

// A PrunedSpan counts ticks that did not succeed and have no record; see pruned.lua.
type PrunedSpan struct {
	Kind        string // StateMiss, OutcomeLost or OutcomeFail
	Count       int
	First, Last int64 // scheduled times, in ms
	Cause       string
}

// String returns the span as a line of the field pruned.
func (s PrunedSpan) String() string {
	return fmt.Sprintf("%s %d %d %d %s", s.Kind, s.Count, s.First, s.Last, s.Cause)
}

// parsePruned parses the field pruned. It skips damaged lines.
func parsePruned(text string) (spans []PrunedSpan) {
	for line := range strings.SplitSeq(text, "\n") {
		var n [3]int64
		if fields := strings.SplitN(line, " ", 5); len(fields) == 5 && parseNumbers(fields[1:], n[:]) {
			spans = append(spans, PrunedSpan{fields[0], int(n[0]), n[1], n[2], fields[4]})
		}
	}
	return spans
}
