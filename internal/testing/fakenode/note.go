package fakenode

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// tokenOf is the fencing token at the beginning of a mark or of a course.
func (r *run) tokenOf(text string) float64 {
	token, _, _ := strings.Cut(text, " ")
	return r.number(token)
}

// The least and the largest number of ticks that are kept, whatever their age; and from how many
// fields on old ones are dropped. This is for a job without a plan.
const (
	ticksLeast = 8
	ticksMost  = 512
	manyFields = 20
)

// openMost is how many older ticks are kept because their runs have no end.
const openMost = 4

// isOpen is open.lua.
func isOpen(r *run, hash string, t int64) bool {
	if course, ok := r.hget(hash, fmt.Sprint("e", t)); ok {
		return word(course, 2) == "try"
	}
	mark, _ := r.hget(hash, fmt.Sprint("t", t))
	return word(mark, 1) == "once" || word(mark, 1) == "try"
}

// word returns a word of a mark or of a course, counted from 0; "" if it has fewer.
func word(text string, i int) string {
	if words := strings.SplitN(text, " ", i+2); i < len(words) {
		return words[i]
	}
	return ""
}

// drop is drop.lua: it drops old ticks.
func drop(r *run, hash, plan, grace string) {
	least, many := ticksLeast, manyFields
	if plan != "" {
		least = int(r.number(strings.Split(plan, " ")[1]))
		many = 2*least + 16
	}
	names := r.hkeys(hash)
	if len(names) <= many {
		return
	}
	at := instantsOf(names)
	old := float64(r.now/1e6*1000) - r.number(grace)
	low, open := int64(-1), 0
	var results map[int64]bool
	if plan != "" {
		results = lastResults(r, hash, at)
	}
	for i, t := range at[min(least, len(at)):] { // the newest first
		if results[t] || float64(t) >= old && least+i < ticksMost {
			continue
		}
		mark, course := fmt.Sprint("t", t), fmt.Sprint("e", t)
		if open < openMost && isOpen(r, hash, t) {
			open++
			continue
		}
		r.hdel(hash, mark)
		r.hdel(hash, course)
		low = max(low, t)
	}
	before, ok := r.hget(hash, "low")
	if low >= 0 && (!ok || r.number(before) < float64(low)) {
		r.hset(hash, "low", fmt.Sprint(low))
	}
}

// instantsOf are the ticks that a hash has fields of, the newest first.
func instantsOf(names []string) (at []int64) {
	for _, name := range names {
		if name[:min(1, len(name))] != "t" && name[:min(1, len(name))] != "e" {
			continue
		}
		if ms, err := strconv.ParseInt(name[1:], 10, 64); err == nil {
			at = append(at, ms)
		}
	}
	slices.SortFunc(at, func(a, b int64) int { return cmp.Compare(b, a) })
	return slices.Compact(at)
}

// note is note.lua: it writes down how the run of a tick went, and what the job is.
func note(r *run) string {
	hash, tick, course, plan := r.key(1), r.arg(1), r.arg(2), r.arg(3)
	check := tick == "?"
	if check {
		tick = ""
	}
	had, _ := r.hget(hash, "plan")
	since, was, _ := strings.Cut(had, " ")
	words := func(plan string) string { return strings.SplitN(plan+"  ", " ", 3)[2] }
	same := had != "" && words(was) == words(plan)
	if started, _ := r.hget(hash, "started"); r.number(r.arg(5)) > r.number(cmp.Or(started, "0")) {
		r.hset(hash, "started", r.arg(5))
	}
	if check && same {
		return "+"
	}
	if had == "" || was != plan && (same || tick == "") {
		if !same {
			since = fmt.Sprint(r.nowMS())
		}
		had = since + " " + plan
		r.hset(hash, "plan", had)
	}
	letter := "+"
	if tick != "" {
		mark, marked := r.hget(hash, "t"+tick)
		before, ended := r.hget(hash, "e"+tick)
		ours := r.tokenOf(course)
		ended = ended && word(before, 2) != "lost" // a run that ends after all was not lost
		if marked && r.tokenOf(mark) > ours || ended && r.tokenOf(before) > ours {
			letter = "m"
		} else {
			r.hset(hash, "e"+tick, course)
			drop(r, hash, had, strings.Split(plan, " ")[1])
		}
	}
	if float64(r.pttl(hash)) < r.number(r.arg(6)) {
		r.pexpire(hash, r.arg(6))
	}
	list(r, r.key(2), r.arg(4), r.arg(6))
	return letter
}

// list keeps the list of jobs, a sorted set in Redis and a hash here.
func list(r *run, key, job, life string) {
	if e := r.find(key); r.err != nil || r.full || e != nil && e.hash == nil {
		return
	}
	r.hset(key, job, fmt.Sprint(r.nowMS()))
	r.pexpire(key, life)
	e, old := r.hashOf(key), float64(r.nowMS())-r.number(life)
	if e == nil {
		return
	}
	if e.least = min(e.least, float64(r.nowMS())); e.least > 0 && e.least >= old {
		return // thousands of jobs are not sorted for each run
	}
	oldest := waitersOf(r, key)[0]
	if e.least = r.number(e.hash[oldest]); e.least < old {
		r.hdel(key, oldest)
	}
}

// add appends a text behind its length.
func add(b *strings.Builder, text string) {
	b.Grow(len(text) + 8) // doubles, where a write would grow it by a quarter
	for _, part := range [...]string{" ", strconv.Itoa(len(text)), " ", text} {
		b.WriteString(part)
	}
}

// ticks is ticks.lua: it says what the node knows of a job and its ticks.
func ticks(r *run) string {
	var reply strings.Builder
	hash := r.key(2)
	since, _ := r.hget(r.key(3), "since")
	holder, _ := r.get(r.key(1))
	plan, _ := r.hget(hash, "plan")
	low, _ := r.hget(hash, "low")
	started, _ := r.hget(hash, "started")
	token, _ := r.hget(r.key(4), "token")
	reply.WriteString("+ " + r.time())
	for _, text := range []string{since, holder, plan, low, started, token} {
		add(&reply, text)
	}
	var at []int64
	wanted := int(r.number(r.arg(1)))
	all, open := instantsOf(r.hkeys(hash)), r.arg(2) == "open" || r.arg(2) == "results"
	var results map[int64]bool
	if r.arg(2) == "results" && len(all) > wanted {
		results = lastResults(r, hash, all)
	}
	for i, t := range all {
		if i < wanted || wanted > 0 && (results[t] || open && isOpen(r, hash, t)) {
			at = append(at, t)
		}
	}
	for _, word := range strings.Fields(r.arg(2)) {
		if ms, err := strconv.ParseInt(word, 10, 64); err == nil && !slices.Contains(at, ms) {
			at = append(at, ms)
		}
	}
	for _, t := range at {
		ms := strconv.FormatInt(t, 10)
		mark, marked := r.hget(hash, "t"+ms)
		course, ended := r.hget(hash, "e"+ms)
		if marked || ended {
			add(&reply, ms)
			add(&reply, mark)
			add(&reply, course)
		}
	}
	return r.bounded(reply.String(), "ERR the record of the job is too large: delete its key")
}
