package jobscript

import (
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A TickRecord is what a replica commits on a node to take or close a tick.
type TickRecord struct {
	Fencing uint64
	State   string // one of the State constants
	Owner   string // owner token of the claim
}

// The states of a tick record.
const (
	StateRun  = "run"  // a replica runs the tick, and will write no result
	StateOnce = "once" // a replica runs the tick, and will write the result
	StateTry  = "try"  // like StateOnce, but without a result the tick may be retried
	StateSkip = "skip" // no replica runs it, because the previous run was in progress
	StateMiss = "miss" // no replica ran it, and none will

	// StatePause means that no replica runs the tick, because the job is paused. It is followed by a
	// result with OutcomeSkip and the error text StatePause, which tells it from a skipped tick.
	StatePause = "pause"
)

// PromisesResult reports whether a tick record with this state promises a run result.
func PromisesResult(state string) bool { return state == StateOnce || state == StateTry }

// FormerLinger is how long, in ms, a replica may follow a replaced schedule without storing it
// again.
const FormerLinger = 60_000

// ClaimInfo is the part of a claim's reply that describes the stored ticks and the pause.
type ClaimInfo struct {
	PrunedUpTo int64      // ticks up to this time, in ms, were pruned
	GoneUpTo   int64      // what was committed up to this time, in ms, may have been evicted
	PeriodLead int64      // how much earlier, in ms, the tick was due with another offset
	Record     TickRecord // of the claimed tick; Owner is empty if there is none
	Pause      Pause
}

// ParseClaim parses the reply of claim.lua. If the letter is Early, only Time is set in the Reply.
func ParseClaim(text string) (script.Reply, ClaimInfo, error) {
	first, second, found := strings.CutLast(text, "\n") // a holder's token may contain newlines too
	if !found {
		return script.Reply{}, ClaimInfo{}, script.BadReply(text)
	}
	var reply script.Reply
	var err error
	if strings.HasPrefix(first, string(rune(script.Early))) {
		reply, _, err = script.ParseHead(first, "e", script.WithTime)
	} else {
		reply, err = script.ParseAcquire(first)
	}
	if err != nil {
		return script.Reply{}, ClaimInfo{}, script.BadReply(text)
	}
	low, rest, err := script.CutNumber(" " + second)
	if err != nil {
		return script.Reply{}, ClaimInfo{}, script.BadReply(text)
	}
	info := ClaimInfo{PrunedUpTo: low}
	if strings.HasPrefix(rest, ";") {
		if info.GoneUpTo, rest, err = script.CutNumberAfter(';', rest); err != nil {
			return script.Reply{}, ClaimInfo{}, script.BadReply(text)
		}
	}
	if strings.HasPrefix(rest, "<") {
		if info.PeriodLead, rest, err = script.CutNumberAfter('<', rest); err != nil {
			return script.Reply{}, ClaimInfo{}, script.BadReply(text)
		}
	}
	if strings.HasPrefix(rest, ",") {
		if info.Pause, rest, err = cutPause(rest); err != nil {
			return script.Reply{}, ClaimInfo{}, script.BadReply(text)
		}
	}
	if rest == "" {
		return reply, info, nil
	}
	if info.Record, err = parseTickRecord(rest[1:]); err != nil || rest[0] != ' ' {
		return script.Reply{}, ClaimInfo{}, script.BadReply(text)
	}
	return reply, info, nil
}

// cutPause parses the three numbers of a pause, each after a comma, and returns the remaining text.
func cutPause(text string) (p Pause, rest string, err error) {
	var numbers [3]int64
	for i := range numbers {
		if numbers[i], text, err = script.CutNumberAfter(',', text); err != nil {
			return Pause{}, "", err
		}
	}
	return Pause{Version: numbers[0], Since: numbers[1], Until: numbers[2]}, text, nil
}

func parseTickRecord(text string) (TickRecord, error) {
	var fields [3]string
	if !split(text, fields[:]) {
		return TickRecord{}, script.BadReply(text)
	}
	fencing, err := strconv.ParseUint(fields[0], 10, 64)
	if err != nil {
		return TickRecord{}, script.BadReply(text)
	}
	return TickRecord{Fencing: fencing, State: fields[1], Owner: fields[2]}, nil
}

// ParseCommit parses the reply of commit.lua and of the scripts in record.go.
func ParseCommit(text string) (script.Reply, error) {
	if text == string(rune(script.Conflict)) || text == string(rune(script.Watch)) {
		return script.Reply{Letter: text[0]}, nil
	}
	return script.ParseShort(text, script.WithoutTime)
}
