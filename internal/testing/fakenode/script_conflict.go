package fakenode

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// The constants of conflict.lua, in ms.
const (
	minOverlap = 300_000
	minHold    = 120_000
	maxHold    = 5_700_000
)

var (
	announcerFormat = regexp.MustCompile(`(?s)^(\d+) (.*)$`)
	writerFormat    = regexp.MustCompile(`(?s)^(\d+) (\d+) (\d+) (\d+) (.*)$`)
)

// leadingNumber returns the number at the start of a text, or 0.
func leadingNumber(text string) int64 {
	n, _ := strconv.ParseInt(text[:len(text)-len(strings.TrimLeft(text, "0123456789"))], 10, 64)
	return n
}

// conflictInForce returns the field conflict of a job's hash, and whether it is in force.
func conflictInForce(r *run, hash string) (string, bool) {
	conflict, _ := r.hget(hash, "conflict")
	return conflict, r.nowMS() < leadingNumber(conflict)
}

// announcementReply returns the reply of note.lua to an announcement.
func announcementReply(r *run, hash string) string {
	if _, inForce := conflictInForce(r, hash); inForce {
		return "m"
	}
	writer, _ := r.hget(hash, "writer")
	request, requested := r.hget(hash, "request")
	latest := leadingNumber(writer)
	if record, _ := r.hget(hash, "t"+request); word(record, 1) == "run" {
		latest = max(latest, leadingNumber(record)/1000)
	}
	if r.nowMS()-latest < 60_000 || requested && isOpen(r, hash, leadingNumber(request)) {
		return "w"
	}
	return "+"
}

// noteReplacement implements conflict.lua.
func noteReplacement(r *run, hash, announcer, ours, theirs string, written int64) {
	own := announcerFormat.FindStringSubmatch(announcer)
	if own == nil {
		return
	}
	stored, _ := r.hget(hash, "writer")
	writer := writerFormat.FindStringSubmatch(stored)
	named := writer != nil && leadingNumber(writer[1]) == written
	if writer == nil {
		writer = make([]string, 6)
	}
	at, first, second := leadingNumber(writer[1]), leadingNumber(writer[3]), leadingNumber(writer[4])
	old, inForce := conflictInForce(r, hash)
	ourStart, other := r.nowMS()-leadingNumber(own[1]), writer[5]
	proven, newEnd := false, written+minHold
	if named {
		proven = min(leadingNumber(writer[2]), written-ourStart) >= minOverlap
	} else {
		other = ""
		if written-second >= minOverlap {
			proven = first >= ourStart && written-first <= 2*maxHold
			first, second = second, written
		}
		newEnd = max(leadingNumber(old), written+min(minHold+3*(written-at), maxHold))
	}
	r.hset(hash, "writer", fmt.Sprintf("%d %s %d %d %s", r.nowMS(), own[1], first, second, own[2]))
	if !proven && !inForce {
		return
	}
	var conflict strings.Builder
	fmt.Fprint(&conflict, newEnd)
	for _, text := range []string{own[2], ours, other, theirs} {
		appendField(&conflict, text)
	}
	r.hset(hash, "conflict", conflict.String())
}
