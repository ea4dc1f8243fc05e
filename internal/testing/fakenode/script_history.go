package fakenode

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/script"
)

// tokenOf returns the fencing token at the start of a tick record or a run result.
func (r *run) tokenOf(text string) float64 {
	token, _, _ := strings.Cut(text, " ")
	return r.number(token)
}

// Limits for a job without a stored schedule. At least minTicks and at most maxTicks are kept,
// whatever their age. Old ticks are dropped once the hash has more than dropThreshold fields.
const (
	minTicks      = 8
	maxTicks      = 512
	dropThreshold = 20
)

// maxOpenTicks is how many older ticks are kept because their runs have not finished.
const maxOpenTicks = 4

// isOpen implements open.lua. It reports whether the run of a tick has not finished.
func isOpen(r *run, hash string, t int64) bool {
	if result, ok := r.hget(hash, fmt.Sprint("e", t)); ok {
		return word(result, 2) == "try"
	}
	record, _ := r.hget(hash, fmt.Sprint("t", t))
	return word(record, 1) == "once" || word(record, 1) == "try"
}

// word returns word i, counted from 0, of a tick record or a run result. It returns "" if there are
// fewer words.
func word(text string, i int) string {
	for range i {
		_, text, _ = strings.Cut(text, " ")
	}
	text, _, _ = strings.Cut(text, " ")
	return text
}

// drop implements drop.lua. It deletes old ticks.
func drop(r *run, hash, schedule, grace string) {
	keep, threshold := minTicks, dropThreshold
	if schedule != "" {
		keep = int(r.number(strings.Split(schedule, " ")[1]))
		threshold = 2*keep + 16
	}
	names := r.hkeys(hash)
	if len(names) <= threshold {
		return
	}
	at := tickTimes(names)
	old := float64(r.now/1e6*1000) - r.number(grace)
	low, open := int64(-1), 0
	var results map[int64]bool
	if schedule != "" {
		results = lastResults(r, hash, at)
	}
	for i, t := range at[min(keep, len(at)):] { // newest first
		if results[t] || float64(t) >= old && keep+i < maxTicks {
			continue
		}
		record, result := fmt.Sprint("t", t), fmt.Sprint("e", t)
		if open < maxOpenTicks && isOpen(r, hash, t) {
			open++
			continue
		}
		r.hdel(hash, record)
		r.hdel(hash, result)
		r.hdel(hash, fmt.Sprint("r", t))
		low = max(low, t)
	}
	before, ok := r.hget(hash, "low")
	if low >= 0 && (!ok || r.number(before) < float64(low)) {
		r.hset(hash, "low", fmt.Sprint(low))
	}
}

// tickTimes returns the scheduled times of the ticks that the field names refer to, newest first.
func tickTimes(names []string) []int64 {
	at := make([]int64, 0, len(names))
	for _, name := range names {
		if name[:min(1, len(name))] != "t" && name[:min(1, len(name))] != "e" {
			continue
		}
		if ms, err := strconv.ParseInt(name[1:], 10, 64); err == nil {
			at = append(at, ms)
		}
	}
	slices.Sort(at)
	slices.Reverse(at)
	return slices.Compact(at)
}

// note implements note.lua. It stores a run result and the job's schedule.
func note(r *run) string {
	hash, tick, result, schedule := r.key(1), r.arg(1), r.arg(2), r.arg(3)
	if at, ok := strings.CutPrefix(tick, "r"); ok {
		return noteRetry(r, hash, at, result)
	}
	if tick == "!" {
		return noteWaiting(r, hash, result)
	}
	zones := ""
	if rest, ok := strings.CutPrefix(schedule, "@"); ok {
		zones, schedule, _ = strings.Cut(rest, "\n")
	}
	check := tick == "?"
	if check {
		tick = ""
	}
	stored, _ := r.hget(hash, "plan")
	since, storedSchedule, _ := strings.Cut(stored, " ")
	description := func(schedule string) string {
		return append(strings.SplitN(schedule, " ", 3), "", "")[2]
	}
	same := stored != "" && description(storedSchedule) == description(schedule)
	if started, _ := r.hget(hash, "started"); r.number(r.arg(5)) > r.number(cmp.Or(started, "0")) {
		r.hset(hash, "started", r.arg(5))
	}
	if same {
		noteZones(r, hash, since, zones)
	}
	if check && same {
		return announcementReply(r, hash)
	}
	if tick == "" && stored != "" && !same {
		noteReplacement(r, hash, result, description(schedule), description(storedSchedule),
			leadingNumber(since))
	}
	if stored == "" || storedSchedule != schedule && (same || tick == "") {
		if !same {
			since = fmt.Sprint(r.nowMS())
		}
		stored = since + " " + schedule
		r.hset(hash, "plan", stored)
		noteZones(r, hash, since, zones)
	}
	letter := "+"
	if tick == "" {
		letter = announcementReply(r, hash)
	} else {
		record, recorded := r.hget(hash, "t"+tick)
		before, ended := r.hget(hash, "e"+tick)
		ours := r.tokenOf(result)
		ended = ended && word(before, 2) != "lost" // a late result shows that the run was not lost
		if recorded && r.tokenOf(record) > ours || ended && r.tokenOf(before) > ours {
			letter = "m"
		} else {
			r.hset(hash, "e"+tick, result)
			r.hdel(hash, "r"+tick)
			drop(r, hash, stored, strings.Split(schedule, " ")[1])
		}
	}
	if float64(r.pttl(hash)) < r.number(r.arg(6)) {
		r.pexpire(hash, r.arg(6))
	}
	if r.arg(4) != "" {
		updateJobList(r, r.key(2), r.arg(4), r.arg(6))
	}
	return letter
}

// noteRetry implements noteRetry of note.lua.
func noteRetry(r *run, hash, tick, retry string) string {
	record, recorded := r.hget(hash, "t"+tick)
	result, ended := r.hget(hash, "e"+tick)
	if ours := r.tokenOf(retry); recorded && r.tokenOf(record) <= ours &&
		(!ended || word(result, 2) == "try" && r.tokenOf(result) <= ours) {
		r.hset(hash, "r"+tick, retry)
	}
	return "+"
}

// noteZones implements noteZones of note.lua.
func noteZones(r *run, hash, since, zones string) {
	stored, has := r.hget(hash, "zones")
	if value := since + " " + zones; zones != "" && value != stored {
		r.hset(hash, "zones", value)
	} else if zones == "" && has {
		r.hdel(hash, "zones")
	}
}

// noteWaiting implements noteWaiting of note.lua.
func noteWaiting(r *run, hash, ticks string) string {
	if ticks == "" {
		r.hdel(hash, "waiting")
	} else if r.pttl(hash) > 0 {
		r.hset(hash, "waiting", ticks)
	}
	return "+"
}

// appendField appends a text, prefixed with its length.
func appendField(b *strings.Builder, text string) {
	b.Grow(len(text) + 8) // doubles the capacity; a write would add only a quarter
	b.WriteByte(' ')
	b.WriteString(strconv.Itoa(len(text)))
	b.WriteByte(' ')
	b.WriteString(text)
}

// ticks implements ticks.lua. It returns the stored state of a job and its ticks.
func ticks(r *run) string {
	var reply strings.Builder
	hash := r.key(2)
	since, _ := r.hget(r.key(3), "since")
	holder, held := r.get(r.key(1))
	schedule, _ := r.hget(hash, "plan")
	low, _ := r.hget(hash, "low")
	started, _ := r.hget(hash, "started")
	token, _ := r.hget(r.key(4), "token")
	reply.WriteString("+ " + r.time())
	for _, text := range []string{since, holder, schedule, low, started, token} {
		appendField(&reply, text)
	}
	if held {
		for _, text := range []string{"lock", strconv.FormatInt(r.pttl(r.key(1)), 10), ""} {
			appendField(&reply, text)
		}
	}
	pause, paused := r.hget(r.key(5), "pause 0 "+r.arg(3))
	if cancel, canceled := r.hget(r.key(5), "cancel 0 "+r.arg(3)); paused || canceled {
		for _, text := range []string{"control", pause, cancel} {
			appendField(&reply, text)
		}
	}
	if drop, has := r.hget(r.key(5), "drop 0 "+r.arg(3)); has {
		for _, text := range []string{"drop", drop, ""} {
			appendField(&reply, text)
		}
	}
	if conflict, inForce := conflictInForce(r, hash); inForce {
		for _, text := range []string{"conflict", conflict, ""} {
			appendField(&reply, text)
		}
	}
	if zones, has := r.hget(hash, "zones"); has {
		for _, text := range []string{"zones", zones, ""} {
			appendField(&reply, text)
		}
	}
	if waiting, has := r.hget(hash, "waiting"); has {
		for _, text := range []string{"waiting", waiting, ""} {
			appendField(&reply, text)
		}
	}
	return r.limitReply(reply.String()+cachedTicks(r, hash, r.arg(1), r.arg(2)),
		"ERR the record of the job is too large: delete its key")
}

// cachedTicks returns the result of listTicks.
func cachedTicks(r *run, hash, count, more string) string {
	e, key := r.hashOf(hash), [2]string{count, more}
	if e == nil {
		return listTicks(r, hash, count, more)
	}
	list, cached := e.tickLists[key]
	if !cached {
		if list = listTicks(r, hash, count, more); r.err != nil {
			return ""
		}
		if e.tickLists == nil {
			e.tickLists = make(map[[2]string]string)
		}
		e.tickLists[key] = list
	}
	return list
}

// listTicks returns the fields of the newest count ticks, and of the older ones that more selects.
func listTicks(r *run, hash, count, more string) string {
	var reply strings.Builder
	var at []int64
	wanted := int(r.number(count))
	all, open := tickTimes(r.hkeys(hash)), more == "open" || more == "results"
	var results map[int64]bool
	if more == "results" && len(all) > wanted {
		results = lastResults(r, hash, all)
	}
	for i, t := range all {
		if i < wanted || wanted > 0 && (results[t] || open && isOpen(r, hash, t)) {
			at = append(at, t)
		}
	}
	for _, word := range strings.Fields(more) {
		if ms, err := strconv.ParseInt(word, 10, 64); err == nil && !slices.Contains(at, ms) {
			at = append(at, ms)
		}
	}
	for _, t := range at {
		ms := strconv.FormatInt(t, 10)
		record, recorded := r.hget(hash, "t"+ms)
		result, ended := r.hget(hash, "e"+ms)
		if recorded || ended {
			appendField(&reply, ms)
			appendField(&reply, record)
			appendField(&reply, result)
			if retry, has := r.hget(hash, "r"+ms); has {
				for _, text := range []string{"retry", retry, ""} {
					appendField(&reply, text)
				}
			}
		}
	}
	return reply.String()
}

// keptFailures is how many failures after the newest success are kept, whatever their age.
const keptFailures = 3

// lastResults implements lastResults of open.lua. at lists all ticks, newest first.
func lastResults(r *run, hash string, at []int64) map[int64]bool {
	results := make(map[int64]bool)
	for _, t := range at {
		record, _ := r.hget(hash, fmt.Sprint("t", t))
		result, ended := r.hget(hash, fmt.Sprint("e", t))
		outcome := word(result, 2)
		if outcome == "ok" || outcome == "end" {
			results[t] = true
			break
		}
		missed := !ended && word(record, 1) == "miss"
		if len(results) < keptFailures && (outcome == "fail" || outcome == "lost" || missed) {
			results[t] = true
		}
	}
	return results
}

// limitReply returns the reply of a read, or fails the script if the reply is too long.
func (r *run) limitReply(reply, refusal string) string {
	if len(reply) > script.MaxReadReply && r.err == nil {
		r.err = replyError(refusal)
	}
	return reply
}
