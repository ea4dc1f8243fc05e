package fakenode

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/script"
)

var (
	nodeNameValue = regexp.MustCompile(`^(\d+) ([[:alnum:]]{1,32})$`)
	listValue     = regexp.MustCompile(`(?s)^(\d+) (\d+) (.*)$`)
)

// A storedList is a field of ql:lists. Its times are in ms.
type storedList struct {
	field, details string
	written, date  float64
}

// lists implements lists.lua. It records the client's list of nodes, and returns all lists.
func lists(r *run) string {
	hash, writes, now := r.key(1), r.arg(1) != "", float64(r.nowMS())
	named, name := now, ""
	value, _ := r.hget(hash, "node")
	if m := nodeNameValue.FindStringSubmatch(value); m != nil && r.number(m[1]) <= now {
		named, name = r.number(m[1]), m[2]
	}
	own := storedList{field: r.arg(2), details: r.arg(4), written: now, date: r.number(r.arg(3))}
	records := writes && name != "" && strings.Contains(own.field, "+"+name) &&
		isRecentList(r, own.date)
	all, unwanted := readLists(r)
	if records {
		i := slices.IndexFunc(all, func(l storedList) bool { return l.field == own.field })
		if i >= 0 {
			own.date = max(own.date, all[i].date)
			all = slices.Delete(all, i, i+1)
		}
		all = slices.Insert(all, 0, own)
	}
	for ; len(all) > script.MaxLists; all = all[:len(all)-1] {
		unwanted = append(unwanted, all[len(all)-1].field)
	}
	if writes {
		for _, field := range unwanted {
			r.hdel(hash, field)
		}
		if name == "" {
			name = r.arg(1)
			r.hset(hash, "node", wireNumber(now)+" "+name)
		}
		if records {
			r.hset(hash, own.field, wireNumber(now)+" "+wireNumber(own.date)+" "+own.details)
		}
		r.pexpire(hash, r.arg(5))
	}
	texts := []string{name, wireNumber(now - named)}
	for _, l := range all {
		texts = append(texts, l.field, wireNumber(now-l.written), wireNumber(now-l.date), l.details)
	}
	var reply strings.Builder
	reply.WriteString("+ " + r.time())
	for _, text := range texts {
		appendField(&reply, text)
	}
	return reply.String()
}

// isRecentList reports whether a time, in ms, is within the lifetime of a list.
func isRecentList(r *run, at float64) bool {
	age := float64(r.nowMS()) - at
	return age >= 0 && age <= r.number(r.arg(5))
}

// readLists returns the valid lists, newest first, and the fields that are expired or damaged.
func readLists(r *run) (all []storedList, unwanted []string) {
	for _, field := range slices.Sorted(slices.Values(r.hkeys(r.key(1)))) {
		if field == "node" {
			continue
		}
		value, _ := r.hget(r.key(1), field)
		m := listValue.FindStringSubmatch(value)
		if m == nil || !isRecentList(r, r.number(m[1])) || r.number(m[2]) > r.number(m[1]) ||
			len(field)+len(value) > script.MaxListSize {
			unwanted = append(unwanted, field)
			continue
		}
		all = append(all, storedList{field, m[3], r.number(m[1]), r.number(m[2])})
	}
	slices.SortStableFunc(all,
		func(a, b storedList) int { return cmp.Compare(b.written, a.written) })
	return all, unwanted
}

// findKeys implements findkeys.lua.
func findKeys(r *run) string {
	reply := "+"
	for i := range r.script.Keys {
		found := 0
		if r.find(r.key(i+1)) != nil {
			found = 1
		}
		reply += strconv.Itoa(found)
	}
	return reply
}
