package fakenode

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// admit implements admit.lua. If the node's dataset is new, it records when the node may start to
// vote.
func admit(r *run) string {
	mode, id, former := r.arg(3), r.arg(4), r.arg(5)
	connected, err := strconv.Atoi(r.arg(6))
	countReplicas := err == nil
	if mode == "look" {
		if r.find(r.key(1)) == nil {
			return "x0"
		}
		return "x1"
	}
	keepRecord(r)
	now := float64(r.now)
	node, all := r.hmget(r.key(1), "id", "since", "from", "max", "floor")
	maxTTL := r.number(r.arg(1))
	if mode != "vote" && node[3] != "" {
		maxTTL = max(maxTTL, r.number(node[3]))
	}
	record, _ := r.hget(r.key(1), "servers")
	known := all && node[0] == id
	recordID, number, _ := strings.Cut(record, " ")
	servers, _ := strconv.Atoi(number)
	if recordID != "" && recordID != id {
		known = false
		if recordID == former && servers == 2 {
			servers = 1
		}
	}
	if mode == "vote" || mode == "lower" && recordID != former {
		servers = min(servers, 1)
	}
	if former != "" || connected > 0 {
		servers = max(servers, 1+connected)
	}
	if !known && countReplicas && 2*(1+connected) <= servers {
		return fmt.Sprint("f ", servers)
	}
	wait := maxTTL * 1000
	if servers > 0 {
		wait += r.number(r.arg(2)) * 1000
	}
	letter := "+"
	switch {
	case mode == "see" && !known && id == "noinfo":
		return fmt.Sprint("= ", r.time(), " 1 0 ", wireNumber(maxTTL), " 0")
	case mode == "first" && !known:
		r.hset(r.key(1), "id", id, "since", "1", "from", "0",
			"max", wireNumber(maxTTL), "floor", "0")
	case mode == "see" && !known:
		return "x0"
	case mode == "see":
		letter = "="
	case mode == "vote":
		r.hset(r.key(1), "id", id, "from", "0", "max", wireNumber(maxTTL),
			"floor", wireNumber(now+wait))
		if !known {
			r.hset(r.key(1), "since", wireNumber(now))
		}
	case !known || mode == "renew" || r.number(node[1]) > now || r.number(node[2]) > now+wait:
		from := wireNumber(now + wait)
		r.hset(r.key(1), "id", id, "since", wireNumber(now), "from", from,
			"max", wireNumber(maxTTL), "floor", from)
	default:
		letter = "="
		_, _, floor := r.raiseMaxTTL(r.key(1), node[1], node[2], node[3], node[4],
			wireNumber(maxTTL))
		if minFloor := now - r.number(r.arg(7)); r.number(floor) < minFloor-60e6 {
			r.hset(r.key(1), "floor", wireNumber(minFloor))
		}
	}
	if mode != "see" {
		finishAdmission(r, record, servers)
	}
	node, _ = r.hmget(r.key(1), "since", "from", "max")
	return fmt.Sprint(letter, " ", r.time(), " ", strings.Join(node, " "), " ", servers)
}

// keepRecord gives ql:node the new identity, if the server cannot have lost a write.
func keepRecord(r *run) {
	mode, id := r.arg(3), r.arg(4)
	node, complete := r.hmget(r.key(1), "id", "since", "from", "max", "floor")
	_, hadReplicas := r.hget(r.key(1), "servers")
	process, _ := r.hget(r.key(1), "process")
	alone := r.arg(6) == "0" && r.arg(5) == "" && !hadReplicas
	if complete && alone && node[0] != id && mode != "see" &&
		(mode == "keep" || process == node[0]+" "+r.arg(8)) {
		r.hset(r.key(1), "id", id)
	}
}

// finishAdmission stores the number of servers and the process, and renews the TTL of ql:noinfo.
// record is the field servers as it was before.
func finishAdmission(r *run, record string, servers int) {
	id := r.arg(4)
	if now := fmt.Sprint(id, " ", servers); servers > 0 && record != now {
		r.hset(r.key(1), "servers", now)
	}
	if runID := r.arg(8); runID != "" && !r.full && !r.readOnly {
		r.hset(r.key(1), "process", id+" "+runID)
	}
	if id == "noinfo" {
		r.extendTTL(r.key(1), "604800000")
	}
}

// guard implements node.lua, the restart guard. It returns a reply letter if the node may not vote.
// floor is the smallest fencing token that the node may issue.
func guard(r *run) (head string, floor float64, letter string) {
	head = " " + r.time()
	s := r.node.quarantine
	floor = max(float64(r.now)-r.number(r.arg(5)), float64(s.until))
	if r.now < s.until {
		maxTTL := math.Ceil(float64(s.until-s.began) / 1000)
		return fmt.Sprintf("%s %d %d %.0f", head, s.began, s.until, maxTTL), floor, "~"
	}
	if r.arg(7) == "" {
		return head + " 0 0 0", floor, ""
	}
	node, known := r.hmget(r.key(3), "id", "since", "from", "max", "floor")
	if !known || node[0] != r.arg(7) {
		return head + " 0 0 0", floor, "!"
	}
	since, from, maxTTL := node[1], node[2], node[3]
	from, maxTTL, node[4] = r.raiseMaxTTL(r.key(3), since, from, maxTTL, node[4], r.arg(8))
	head = fmt.Sprintf("%s %s %s %s", head, since, from, maxTTL)
	if from != "0" {
		increase := max(r.number(r.arg(9))-r.number(maxTTL), 0)
		votesFrom := max(r.number(from), r.number(since)+r.number(maxTTL)*1000)
		if float64(r.now) < votesFrom+increase*1000 {
			return head, floor, "~"
		}
	}
	return head, max(floor, r.number(node[4])), ""
}

// raiseMaxTTL implements maxttl.lua. It updates ql:node for a client whose MaxTTL is the largest so
// far.
func (r *run) raiseMaxTTL(
	hash, since, from, maxTTL, floor, requested string,
) (newFrom, newMaxTTL, newFloor string) {
	increase := r.number(requested) - r.number(maxTTL)
	if increase <= 0 {
		return from, maxTTL, floor
	}
	minFloor := r.number(since) + r.number(requested)*1000
	if from != "0" {
		minFloor = r.number(from) + increase*1000
		from = wireNumber(minFloor)
	}
	if minFloor > r.number(floor) {
		floor = wireNumber(minFloor)
	}
	r.hset(hash, "from", from, "max", requested, "floor", floor)
	return from, requested, floor
}
