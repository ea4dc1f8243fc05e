// Package testzone makes time zones for tests that need a change of the clocks in the future. The
// future rules of a real zone differ between versions of the zone data, but these never change.
package testzone

import (
	"encoding/binary"
	"slices"
	"time"
)

// These zones follow their city's rules of 2025 in every year.
var (
	Berlin  = fromRule("Test/Berlin", "CET-1CEST,M3.5.0,M10.5.0/3")
	NewYork = fromRule("Test/New_York", "EST5EDT,M3.2.0,M11.1.0")
)

// fromRule returns a zone whose rule is written like the variable TZ of POSIX. Its data (RFC 8536)
// lists no transitions, so the rule in the footer applies at all times.
func fromRule(name, rule string) *time.Location {
	block := make([]byte, 36) // the header, up to its last two counts
	copy(block, "TZif2")
	block = binary.BigEndian.AppendUint32(block, 1) // one type of local time, of six bytes
	block = binary.BigEndian.AppendUint32(block, 1) // one byte of abbreviations
	block = append(block, make([]byte, 6+1)...)
	data := slices.Concat(block, block, []byte("\n"+rule+"\n"))
	zone, err := time.LoadLocationFromTZData(name, data)
	if err != nil {
		panic(err) // the data is constant
	}
	return zone
}
