package jobscript

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

//go:embed pruned.lua
var prunedText string

//go:embed hold.lua
var holdText string

//go:embed unrecorded.lua
var unrecordedText string

// The scripts that keep ticks in a job's history, and that count the ticks which it lacks.
var (
	Hold = script.NewWithMany("hold", prunedText+holdText,
		script.Shape{Keys: 1, Args: 3, OwnKeys: 1, OwnArgs: 3})
	Unrecorded = script.NewWithMany("unrecorded", prunedText+unrecordedText,
		script.Shape{Keys: 1, Args: 2, OwnKeys: 1, OwnArgs: 2})
)

// maxSpans is how many spans a node keeps of a job. One more displaces the one that ended first.
const maxSpans = 8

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

// parsePruned returns the spans of the field pruned. It skips other lines.
func parsePruned(text string) (spans []PrunedSpan) {
	for line := range strings.SplitSeq(text, "\n") {
		var n [3]int64
		if fields := strings.SplitN(line, " ", 5); len(fields) == 5 && parseNumbers(fields[1:], n[:]) {
			spans = append(spans, PrunedSpan{fields[0], int(n[0]), n[1], n[2], fields[4]})
		}
	}
	return spans
}

// SpansSince has a time for each kind of span, in ms, from which none was displaced.
type SpansSince struct{ Miss, Lost, Fail int64 }

// parseSpansSince parses the last line of the field pruned, like parseSince in pruned.lua.
func parseSpansSince(text string, spans []PrunedSpan) (s SpansSince) {
	if len(spans) < maxSpans {
		return s
	}
	line := text[strings.LastIndexByte(text, '\n')+1:]
	if _, err := fmt.Sscanf(line, "since:%d,%d,%d", &s.Miss, &s.Lost, &s.Fail); err == nil {
		return s
	}
	first := slices.MinFunc(spans, func(a, b PrunedSpan) int { return cmp.Compare(a.Last, b.Last) })
	return SpansSince{first.Last, first.Last, first.Last}
}
