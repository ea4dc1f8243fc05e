package fakenode

import (
	"cmp"
	"slices"
	"strconv"

	lua "github.com/yuin/gopher-lua"
)

// scored is a member of a sorted set.
type scored struct {
	name  string
	score float64
}

func (s scored) compare(other scored) int {
	return cmp.Or(cmp.Compare(s.score, other.score), cmp.Compare(s.name, other.name))
}

// member returns a member of a sorted set. A missing member has the score 0.
func (e *entry) member(name string) scored {
	score, _ := strconv.ParseFloat(e.hash[name], 64)
	return scored{name, score}
}

// sorted returns the members of a sorted set in order.
func (e *entry) sorted() []scored {
	if e.order == nil {
		for name := range e.hash {
			e.order = append(e.order, e.member(name))
		}
		slices.SortFunc(e.order, scored.compare)
	}
	return e.order
}

// remove deletes a field of a hash, or a member of a sorted set.
func (e *entry) remove(name string) {
	if e.order != nil {
		if at, found := slices.BinarySearchFunc(e.order, e.member(name), scored.compare); found {
			e.order = slices.Delete(e.order, at, at+1)
		}
	}
	delete(e.hash, name)
}

// zadd implements ZADD for one member, with the options NX, XX and INCR.
func (v *view) zadd(key string, args []string) lua.LValue {
	options, name := args[:len(args)-2], args[len(args)-1]
	score, err := strconv.ParseFloat(args[len(args)-2], 64)
	if v.mayWrite(true) && err != nil {
		v.fail("ERR value is not a valid float")
	}
	_, exists := v.hget(key, name)
	write := v.err == nil &&
		!((exists && slices.Contains(options, "NX")) || (!exists && slices.Contains(options, "XX")))
	increment := slices.Contains(options, "INCR")
	if write {
		e := v.hashToWrite(key)
		if increment {
			score += e.member(name).score
		}
		e.remove(name)
		at, _ := slices.BinarySearchFunc(e.sorted(), scored{name, score}, scored.compare)
		e.order, e.hash[name] = slices.Insert(e.order, at, scored{name, score}), wireNumber(score)
	}
	if increment {
		return textOrFalse(wireNumber(score), write)
	}
	return oneIf(write && !exists)
}

// zrange implements ZRANGE by index.
func (v *view) zrange(key, start, stop string, withScores bool) (reply []string) {
	first, _ := v.integer(start)
	last, _ := v.integer(stop)
	e := v.hashOf(key)
	if e == nil {
		return nil
	}
	members, size := e.sorted(), int64(len(e.hash))
	if first < 0 {
		first += size
	}
	if last < 0 {
		last += size
	}
	for i := max(first, 0); i <= last && i < size; i++ {
		reply = append(reply, members[i].name)
		if withScores {
			reply = append(reply, e.hash[members[i].name])
		}
	}
	return reply
}
