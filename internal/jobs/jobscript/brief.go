package jobscript

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

//go:embed brief.lua
var briefText string

// A briefKind is what many ticks of a series have in common.
type briefKind struct{ state, outcome, owner string }

// A briefLine has the numbers of one tick, which brief.lua describes.
type briefLine struct{ kind, stepChange, fencing, began, took int64 }

// parseBrief appends a series of brief.lua to the job's ticks. They equal the stored ticks, except
// that their owner tokens lack the random part.
func (j *Job) parseBrief(kindLines, tickLines string) error {
	kinds, err := parseBriefKinds(kindLines)
	if err != nil {
		return err
	}
	j.Ticks = slices.Grow(j.Ticks, strings.Count(tickLines, "\n")+1)
	var at, step int64
	for text := range strings.SplitSeq(tickLines, "\n") {
		line, err := parseBriefLine(text)
		if err != nil || line.kind < 1 || line.kind > int64(len(kinds)) {
			return script.BadReply(text)
		}
		step += line.stepChange
		at += step
		j.Ticks = append(j.Ticks, line.tick(at, kinds[line.kind-1]))
	}
	return nil
}

func parseBriefKinds(lines string) (kinds []briefKind, err error) {
	for text := range strings.SplitSeq(lines, "\n") {
		var fields [3]string
		if !split(text, fields[:]) {
			return nil, script.BadReply(text)
		}
		kinds = append(kinds, briefKind{state: fields[0], outcome: fields[1], owner: fields[2]})
	}
	return kinds, nil
}

func parseBriefLine(text string) (line briefLine, err error) {
	var fields [5]string
	split(text, fields[:])
	numbers := [...]*int64{&line.kind, &line.stepChange, &line.fencing, &line.began, &line.took}
	for i, number := range numbers {
		if *number, err = strconv.ParseInt(fields[i], 10, 64); err != nil {
			return briefLine{}, err
		}
	}
	return line, nil
}

// tick returns the tick that the line stands for, given its scheduled time in ms.
func (l briefLine) tick(at int64, kind briefKind) Tick {
	fencing := uint64(at*1000 + l.fencing)
	return Tick{
		At:     at,
		Record: TickRecord{Fencing: fencing, State: kind.state, Owner: kind.owner},
		Result: RunResult{Fencing: fencing, Attempt: 1, Outcome: kind.outcome, Owner: kind.owner,
			Began: time.UnixMilli(at + l.began).UTC(), Took: script.ToDuration(l.took, time.Millisecond)},
	}
}
