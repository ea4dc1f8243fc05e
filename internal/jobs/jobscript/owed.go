package jobscript

import (
	_ "embed"
	"encoding/json"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

//go:embed owed.lua
var owedText string

// Owed stores an OwedReport or a GivenUp, without a lock.
var Owed = script.NewWithMany("owed", owedText,
	script.Shape{Keys: 1, Args: 2, OwnKeys: 1, OwnArgs: 2}, script.MayWait)

// exactlyOncePrefix starts the zones of a job with a checkpoint. A replica that announces the job
// without a checkpoint removes it.
const exactlyOncePrefix = ",once;"

// MaxListed is how many ticks a TickList names, and MaxCounted is how many it counts.
const MaxListed, MaxCounted = 100, 1000

// A TickList is consecutive ticks of a job. All times in this file are in Unix ms.
type TickList struct {
	Times  []int64 `json:"times,omitempty"` // of the oldest ticks, oldest first
	Count  int     `json:"count,omitempty"`
	Before int64   `json:"before"` // all of the ticks are earlier, and the following one is not
}

// First returns the oldest tick or, if the list is empty, Before.
func (l TickList) First() int64 {
	if len(l.Times) == 0 {
		return l.Before
	}
	return l.Times[0]
}

// Names reports whether the list names a tick.
func (l TickList) Names(at int64) bool { return slices.Contains(l.Times, at) }

// MayOmit reports whether a time is in the period of the ticks that the list only counts.
func (l TickList) MayOmit(at int64) bool {
	n := len(l.Times)
	return 0 < n && n < l.Count && l.Times[n-1] < at && at < l.Before
}

func (l TickList) isValid() bool {
	return len(l.Times) <= min(l.Count, MaxListed) && slices.IsSorted(l.Times)
}

// An OwedReport lists the due ticks that have not committed, by a replica's copy of the checkpoint.
type OwedReport struct {
	TickList
	Written int64  `json:"written"`
	AsOf    int64  `json:"as_of"`           // the copy has all earlier commits; 0 if never loaded
	Cause   string `json:"cause,omitempty"` // without the error, which may hold secrets
	Done    int64  `json:"done"`
}

// String encodes the report for owed.lua.
func (r OwedReport) String() string { return encodeJSON(r) }

// ParseOwedReport parses the field owed. It returns the zero value for a damaged text.
func ParseOwedReport(text string) (r OwedReport) {
	if text == "" || json.Unmarshal([]byte(text), &r) != nil || !r.isValid() {
		return OwedReport{}
	}
	return r
}

// A GivenUp lists the ticks that one call of Skip has given up.
type GivenUp struct {
	TickList
	When int64 `json:"when"`
}

// String encodes the record for owed.lua.
func (g GivenUp) String() string { return encodeJSON(g) }

// ParseGivenUp parses the field givenup. It leaves out damaged lines.
func ParseGivenUp(text string) (all []GivenUp) {
	for line := range strings.Lines(text) {
		var g GivenUp
		if json.Unmarshal([]byte(line), &g) == nil && g.isValid() {
			all = append(all, g)
		}
	}
	return all
}

func encodeJSON(v any) string {
	text, _ := json.Marshal(v) // numbers and strings cannot fail
	return string(text)
}
