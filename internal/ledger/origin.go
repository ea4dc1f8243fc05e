package ledger

import (
	"fmt"
	"hash/crc32"
	"strings"
)

// An Origin says how a tick had ended before its first rerun. It is the name of the status,
// followed by the ErrorID. It is empty if it was not stored.
//
// A rerun replaces the tick's result. Suppose that the tick of 08:00 fails during an outage in
// which other ticks are missed. Without its Origin, the page would count its rerun for the missed
// ticks.
type Origin string

const originPrefix = ".o"

// ErrorID names the error of a failed tick without showing it, or returns "" for any other tick.
// Only the first line counts, as in a PrunedSpan.
func (t TickStatus) ErrorID() string {
	if t.Status != StatusFailed {
		return ""
	}
	line, _, _ := strings.Cut(t.Err, "\n")
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(line)))
}

// RerunOrigin returns the Origin for a rerun of the tick.
func (t TickStatus) RerunOrigin() Origin {
	if t.Rerun {
		return t.Origin
	}
	return Origin(t.Status.String() + t.ErrorID())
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
