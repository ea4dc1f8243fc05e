package ledger

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// An Offset says how long WithSpread delays a tick. The tick's time without that delay is called
// its period: with an offset of 10 minutes, the period of 08:00 is due at 08:10.
//
// The zero value means that the offset is unknown. A manual run has no period, and a stored token
// may lack the offset.
type Offset struct {
	Delay time.Duration
	Known bool
}

// offsetPrefix returns the text that precedes the offset's seconds in an owner token.
//
// A rerun uses ".p", because ".s" in a rerun's token cannot be trusted. In stored reruns, ".s"
// precedes the job's offset at the time of the rerun. If WithSpread had changed since the tick,
// that is not the tick's offset.
func offsetPrefix(rerun bool) string {
	if rerun {
		return ".p"
	}
	return ".s"
}

// Suffix returns the part of an owner token that stores o. That part must directly precede
// ClaimSuffix, because offsets.lua looks for the offset there.
func (o Offset) Suffix(rerun bool) string {
	if !o.Known {
		return ""
	}
	return fmt.Sprint(offsetPrefix(rerun), int64(o.Delay/time.Second))
}

// OffsetOf returns the offset in an owner token.
func OffsetOf(owner string) Offset {
	_, text, found := strings.Cut(suffixesOf(owner), offsetPrefix(IsRerun(owner)))
	if !found || IsManual(owner) {
		return Offset{}
	}
	text, _, _ = strings.Cut(text, ClaimSuffix)
	seconds, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return Offset{}
	}
	return Offset{Delay: time.Duration(seconds) * time.Second, Known: true}
}

// A newestOffset collects claims of one tick, and keeps the offset of the newest that has one.
type newestOffset struct {
	Offset
	fencing uint64
	claimed bool // a claim was added, with or without an offset
}

func (n *newestOffset) add(owner string, fencing uint64) {
	hasNewer := n.Known && fencing <= n.fencing
	if owner == "" || hasNewer {
		return
	}
	n.claimed = true
	if offset := OffsetOf(owner); offset.Known {
		n.Offset = offset
		n.fencing = fencing
	}
}

// RecordedOffset returns the offset of a tick from the replies to a claim. It also reports whether
// the tick has any record.
func RecordedOffset(reads []vote.Read) (offset Offset, recorded bool) {
	var records newestOffset
	for _, r := range reads {
		records.add(r.Owner, r.Fencing)
	}
	return records.Offset, records.claimed
}

// storedOffset returns the offset of a tick. The function tickOn returns what each node stores for
// that tick. The offset in a run result counts only if no node has the tick record.
//
// Suppose that the period of 08:00 runs at 08:10, and that a deploy then changes the offset from 10
// to 20 minutes. A new replica that retries or reports the tick of 08:10 writes 20 minutes into the
// result. By that offset, the tick's period would be 08:10 less 20 minutes, which is 07:50. The
// period of 08:00 would then seem to have no tick, and could run again.
func storedOffset(nodes int, tickOn func(node int) jobscript.Tick) Offset {
	var records, results newestOffset
	for i := range nodes {
		t := tickOn(i)
		records.add(t.Record.Owner, t.Record.Fencing)
		if !records.claimed {
			results.add(t.Result.Owner, t.Result.Fencing)
		}
	}
	if records.claimed {
		return records.Offset
	}
	return results.Offset
}

// Offset returns the offset of the tick at a time, in ms.
func (r Snapshot) Offset(at int64) Offset {
	return storedOffset(len(r.ticks), func(i int) jobscript.Tick { return r.ticks[i][at] })
}

// Offset returns the offset of a tick in the history.
func (h JobHistory) Offset(at time.Time) Offset {
	t, _ := h.TickAt(at)
	return t.Offset
}

// Offsets returns the different offsets of the stored ticks.
func (r Snapshot) Offsets() (all []time.Duration) {
	for period, times := range r.Periods() {
		for _, at := range times {
			all = append(all, time.Duration(at-period)*time.Millisecond)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Periods returns the times of the stored ticks by their period. Both are in ms.
func (r Snapshot) Periods() map[int64][]int64 {
	periods, seen := make(map[int64][]int64), make(map[int64]bool)
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			if seen[t.At] {
				continue
			}
			seen[t.At] = true
			if offset := r.Offset(t.At); offset.Known {
				period := t.At - offset.Delay.Milliseconds()
				periods[period] = append(periods[period], t.At)
			}
		}
	}
	return periods
}
