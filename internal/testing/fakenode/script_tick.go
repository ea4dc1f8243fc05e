package fakenode

import (
	"fmt"
	"strconv"
	"strings"
)

// claim implements claim.lua. It takes a job's claim lock for one tick and reads the tick record.
func claim(r *run) string {
	head, floor, refusal := guard(r)
	low, ok := r.hget(r.key(2), "low")
	if !ok {
		low = "0"
	}
	record, by := "\n"+low+claimedPause(r), ""
	if stored, ok := r.hget(r.key(2), "t"+r.arg(10)); ok {
		record += " " + stored
		_, state, _ := strings.Cut(stored, " ")
		_, by, _ = strings.Cut(state, " ")
	}
	switch {
	case float64(r.now)/1000 < r.number(r.arg(10)):
		return "e" + head + record
	case r.arg(11) == "leave" && refusal == "" && by != "" && by != r.arg(1):
		return "-" + head + " 0 " + by + record
	}
	return take(r, head, floor, refusal, firstUncanceledToken(r)) + record
}

// commit implements commit.lua. It writes the tick record if the claim lock is the caller's.
func commit(r *run) string {
	if letter := notOurs(r); letter != "" {
		return letter
	}
	hash, ticks, state := r.key(2), strings.Fields(r.arg(3)), r.arg(4)
	for _, t := range ticks {
		if isTaken(r, hash, t, state) {
			return "m"
		}
	}
	for _, t := range ticks {
		switch {
		case state == "lost":
			last, _ := r.hget(hash, "e"+t)
			if word(last, 2) == "lost" {
				_, last, _ = strings.Cut(last, "\n")
			}
			r.hset(hash, "e"+t, r.arg(2)+" 1 lost 0 0 "+r.arg(1)+"\n"+last)
		case isAttempt(state):
			r.hset(hash, "e"+t, r.arg(2)+" "+state+" try 0 0 "+r.arg(1)+"\n")
		default:
			r.hset(hash, "t"+t, r.arg(2)+" "+state+" "+r.arg(1), "from", r.arg(7))
			if r.number(r.arg(8)) > 0 {
				r.hdel(hash, "e"+t)
			}
			if strings.HasSuffix(r.arg(1), ".m") || strings.HasSuffix(r.arg(1), ".r") {
				r.hset(hash, "request", t)
			}
		}
	}
	r.pexpire(hash, r.arg(6))
	schedule, _ := r.hget(hash, "plan")
	drop(r, hash, schedule, r.arg(5))
	return "+"
}

// isTaken reports whether a tick has a record or a run result that the commit must not overwrite.
func isTaken(r *run, hash, tick, state string) bool {
	stored, exists := r.hget(hash, "t"+tick)
	result, ended := r.hget(hash, "e"+tick)
	if deadline, ours := r.number(r.arg(8)), r.number(r.arg(2)); deadline > 0 {
		return float64(r.nowMS()) > deadline || exists && r.tokenOf(stored) > ours ||
			ended && r.tokenOf(result) >= ours
	}
	if state != "lost" && !isAttempt(state) {
		return ended || exists && r.tokenOf(stored) > r.number(r.arg(2))
	}
	if !ended {
		low, dropped := r.hget(hash, "low")
		return isAttempt(state) && !exists && dropped && r.number(tick) <= r.number(low)
	}
	outcome := word(result, 2)
	return outcome != "try" && outcome != state || r.tokenOf(result) > r.number(r.arg(2))
}

// isAttempt reports whether the state of a commit is the number of an attempt.
func isAttempt(state string) bool {
	_, err := strconv.Atoi(state)
	return err == nil
}

// confirm implements confirm.lua. It reports whether a lease is still the caller's, and advances
// the leader's stored timestamp.
func confirm(r *run) string {
	head := " " + r.time()
	holder, ok := r.get(r.key(1))
	switch {
	case !ok:
		return "0" + head
	case holder != r.arg(1):
		return fmt.Sprintf("-%s %d %s", head, r.pttl(r.key(1)), holder)
	}
	reading := min(r.number(r.arg(2)), float64(r.nowMS()))
	stored, exists := r.hget(r.key(2), "mark")
	by, _ := r.hget(r.key(2), "by")
	if exists && by != r.arg(1) {
		if missing := r.number(stored) + r.number(r.arg(3)) - reading; missing >= 0 {
			return fmt.Sprintf("m%s %s", head, wireNumber(missing))
		}
	}
	if !exists || by != r.arg(1) || r.number(stored) < reading {
		r.hset(r.key(2), "mark", wireNumber(reading), "by", r.arg(1))
	}
	r.pexpire(r.key(2), r.arg(4))
	return "+" + head
}
