package script

import (
	"strconv"
	"strings"
	"time"
)

// A Mark is what a node has on record of a tick.
type Mark struct {
	Fencing uint64
	State   string // see the states
	Owner   string // owner token of the claim
}

// The states of a mark.
const (
	StateRun  = "run"  // a replica has the tick; of its end nothing will be on record
	StateOnce = "once" // the same, but its end will be
	StateTry  = "try"  // the same, and without an end another attempt may follow
	StateSkip = "skip" // nobody runs it, because the run before was under way
	StateMiss = "miss" // nobody has run it, and nobody will
)

// NotesEnd reports whether the state of a mark promises that the end of the run will be on record.
func NotesEnd(state string) bool { return state == StateOnce || state == StateTry }

// A Record is what the reply to a claim says of the marks.
type Record struct {
	Low  int64 // marks up to this instant, ms, were dropped
	Mark Mark  // of the tick; Owner is empty if there is none
}

// ParseClaim parses the reply of claim.lua. If its letter is Early, the Reply has only the Time.
func ParseClaim(text string) (Reply, Record, error) {
	end := strings.LastIndexByte(text, '\n') // the last: a holder's token may have some
	if end < 0 {
		return Reply{}, Record{}, badReply(text)
	}
	first, second := text[:end], text[end+1:]
	var reply Reply
	var err error
	if strings.HasPrefix(first, string(rune(Early))) {
		reply, _, err = parseHead(first, "e", true)
	} else {
		reply, err = ParseAcquire(first)
	}
	if err != nil {
		return Reply{}, Record{}, badReply(text)
	}
	low, rest, err := cutNumber(" " + second)
	if err != nil {
		return Reply{}, Record{}, badReply(text)
	}
	record := Record{Low: low}
	if rest == "" {
		return reply, record, nil
	}
	if record.Mark, err = parseMark(rest[1:]); err != nil || rest[0] != ' ' {
		return Reply{}, Record{}, badReply(text)
	}
	return reply, record, nil
}

func parseMark(text string) (Mark, error) {
	var fields [3]string
	if !split(text, fields[:]) {
		return Mark{}, badReply(text)
	}
	fencing, err := strconv.ParseUint(fields[0], 10, 64)
	if err != nil {
		return Mark{}, badReply(text)
	}
	return Mark{Fencing: fencing, State: fields[1], Owner: fields[2]}, nil
}

// ParseCommit parses the reply of commit.lua or note.lua.
func ParseCommit(text string) (Reply, error) {
	if text == string(rune(Marked)) {
		return Reply{Letter: Marked}, nil
	}
	return parseShort(text, false)
}

// ParseConfirm parses the reply of confirm.lua. If its letter is Marked, Left is how long it takes
// until this leader is far enough past the mark of the other.
func ParseConfirm(text string) (Reply, error) {
	if !strings.HasPrefix(text, string(rune(Marked))) {
		return parseShort(text, true)
	}
	reply, rest, err := parseHead(text, "m", true)
	if err != nil {
		return Reply{}, err
	}
	missing, rest, err := cutNumber(rest)
	if err != nil || rest != "" {
		return Reply{}, badReply(text)
	}
	reply.Left = span(missing, time.Millisecond)
	return reply, nil
}
