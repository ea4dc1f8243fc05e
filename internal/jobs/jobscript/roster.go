package jobscript

import (
	_ "embed"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

//go:embed roster.lua
var rosterText string

//go:embed peek.lua
var peekText string

// Roster lists the replicas that run a Scheduler.
var Roster = script.New("roster", script.FieldsText+rosterText, 1)

// MaxPeeks is the maximum number of ticks in one call of peek.lua.
const MaxPeeks = script.MaxKeys / 2

// PeekOf returns peek.lua with the number of keys for 1 to MaxPeeks ticks.
func PeekOf(ticks int) *script.Script { return &peeks[ticks-1] }

var peeks = func() (all [MaxPeeks]script.Script) {
	peek := *script.New("peek", peekText, 0)
	for i := range all {
		peek.Keys += 2
		all[i] = peek
	}
	return all
}()

// A Peek is what peek.lua returns for one tick. It has a Result, a Record, or neither.
type Peek struct {
	Record  TickRecord
	Result  RunResult
	Holder  string        // owner token of the run lock; "" if it is free or was not read
	LockTTL time.Duration // until the run lock expires
}

// ParsePeeks parses the reply of peek.lua. A damaged record or result counts as missing.
func ParsePeeks(text string, asked int) ([]Peek, error) {
	rest, ok := strings.CutPrefix(text, "+")
	texts, err := script.CutTexts(rest)
	if !ok || err != nil || len(texts) != 2*asked {
		return nil, script.BadReply(text)
	}
	peeks := make([]Peek, asked)
	for i := range peeks {
		p := &peeks[i]
		if result, ok := strings.CutPrefix(texts[2*i], "e"); ok {
			p.Result, _ = parseRunResult(result)
		} else if record, ok := strings.CutPrefix(texts[2*i], "t"); ok {
			p.Record, _ = parseTickRecord(record)
		}
		if ttl, holder, held := strings.Cut(texts[2*i+1], " "); held {
			ms, _ := strconv.ParseInt(ttl, 10, 32)
			p.Holder = holder
			p.LockTTL = time.Duration(ms+1) * time.Millisecond // a key outlives PTTL 0
		}
	}
	return peeks, nil
}
