package ledger

import (
	"fmt"
	"hash/crc32"
	"strings"
)

// An Origin says how a tick had ended before its first rerun. It consists of the name of the
// status, followed by the ErrorID. An empty Origin means that none was stored.
//
// Suppose that the ticks of 07:50 and 08:10 are missed, and that the tick of 08:00 fails and is
// rerun. The rerun replaces the result that showed the failure. The status page counts how many of
// the missed ticks from 07:50 to 08:10 were rerun. Without the Origin, the page would count the
// rerun of 08:00 too.
//
// It ends with againMark if the tick's latest rerun has replaced a run that had not failed.
type Origin string

const (
	originPrefix = ".o"
	againMark    = "-again"
)

// ErrorID returns a hash that identifies the error of a failed tick without showing its text. It
// returns "" for any other tick. Only the first line of the error counts, as in a PrunedSpan.
func (t TickStatus) ErrorID() string {
	if t.Status != StatusFailed {
		return ""
	}
	line, _, _ := strings.Cut(t.Err, "\n")
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(line)))
}

// RerunOrigin returns the Origin for a rerun of the tick.
func (t TickStatus) RerunOrigin() Origin {
	origin := t.Status.String() + t.ErrorID()
	if t.Rerun {
		origin = strings.TrimSuffix(string(t.Origin), againMark)
	}
	if t.EndedWithoutFailure() {
		origin += againMark
	}
	return Origin(origin)
}

// RepeatsFinishedRun reports whether the tick's rerun has replaced a run that had not failed.
func (t TickStatus) RepeatsFinishedRun() bool {
	return strings.HasSuffix(string(t.Origin), againMark)
}

// MayBe reports whether o is unknown, or has the status and the error. An empty ID matches any.
func (o Origin) MayBe(status Status, errorID string) bool {
	return o == "" || strings.HasPrefix(string(o), status.String()+errorID)
}

// AddTo returns the owner token of a rerun with o as its first suffix.
func (o Origin) AddTo(owner string) string {
	if o == "" {
		return owner
	}
	rest := suffixesOf(owner)
	return strings.TrimSuffix(owner, rest) + originPrefix + string(o) + rest
}

// originOf returns the Origin that an owner token stores.
func originOf(owner string) Origin {
	rest, found := strings.CutPrefix(suffixesOf(owner), originPrefix)
	if !found {
		return ""
	}
	origin, _, _ := strings.Cut(rest, ".")
	return Origin(origin)
}
