package ledger

import (
	"fmt"
	"strings"
)

// A Cause is why a replica that tried to start a tick could not. The values are stored.
type Cause uint8

// The causes of a missed tick.
const (
	CauseUnknown Cause = iota
	CauseSource
	CauseSlot
	CauseQuorum
)

var causes = map[Cause]struct{ name, text string }{
	CauseSource: {"source", "the source of jobs could not be read"},
	CauseSlot:   {"slot", "no slot became free in time"},
	CauseQuorum: {"quorum", "Redis was unavailable or refused requests"},
}

// Name returns one word for programs, or "" if the cause is unknown.
func (c Cause) Name() string { return causes[c].name }

// Text returns a clause for people, or "" if the cause is unknown.
func (c Cause) Text() string { return causes[c].text }

// A CauseSpan says that consecutive ticks could not start for one cause.
type CauseSpan struct {
	Cause       Cause
	First, Last int64 // scheduled times, in ms
}

const causeFormat = ".w%d-%d-%d"

// AddTo returns the owner token with the span inserted as its first suffix. When a claim with that
// token records ticks as missed, the records then also store the cause.
func (s CauseSpan) AddTo(owner string) string {
	rest := suffixesOf(owner)
	span := fmt.Sprintf(causeFormat, s.Cause, s.First, s.Last-s.First)
	return strings.TrimSuffix(owner, rest) + span + rest
}

// suffixesOf returns what follows the random part of an owner token.
func suffixesOf(owner string) string {
	return strings.TrimLeftFunc(randomPart(owner), func(r rune) bool { return r != '.' })
}

// causeOf returns the cause that an owner token stores for a tick. The argument at is the tick's
// scheduled time, in ms.
//
// One claim can record the ticks from 08:00 to 08:30 as missed, but know the cause only from 08:10
// on. All those records have the same token, so the span says to which ticks the cause applies.
func causeOf(owner string, at int64) Cause {
	var cause Cause
	var first, length int64
	_, err := fmt.Sscanf(suffixesOf(owner), causeFormat, &cause, &first, &length)
	inSpan := first <= at && at-first <= length
	isKnown := cause.Name() != "" // a later release may store other causes
	if err != nil || !inSpan || !isKnown {
		return CauseUnknown
	}
	return cause
}
