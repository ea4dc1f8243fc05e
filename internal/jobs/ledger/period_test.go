package ledger

import (
	"testing"
	"time"
)

func TestOffsetOfReadsTheTokensOfAllVersions(t *testing.T) {
	t.Parallel()
	known := Offset{Delay: 83 * time.Second, Known: true}
	for suffixes, want := range map[string]Offset{
		"":                {},
		".c":              {},
		".k.c":            {},
		".s0.c":           {Known: true},
		".w1-5-0.u.s83.c": known,
		".p83.c.2.17.r":   known,
		".s83.c.2.17.r":   {}, // v0.5.0 stored the offset of the rerun's replica
		".s83.c.m":        {},
		".s-1.c":          {},
	} {
		if got := OffsetOf("ql1:web.s1.c/random" + suffixes); got != want {
			t.Errorf("%q: got %+v, want %+v", suffixes, got, want)
		}
	}
}
