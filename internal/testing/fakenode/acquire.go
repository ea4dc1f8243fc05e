package fakenode

import (
	"fmt"
	"math"
)

// acquire implements acquire.lua. It takes the lock on this node if the node may vote and the lock
// is free.
func acquire(r *run) string {
	head, floor, refusal := guard(r)
	return take(r, head, floor, refusal)
}

// take implements the part of acquire.lua that follows node.lua. Claims use it too.
func take(r *run, head string, floor float64, refusal string) string {
	if refusal != "" {
		return refusal + head
	}
	letter := "+"
	if !r.setNX(r.key(1), r.arg(1), r.arg(3)) {
		if text := existingKeyReply(r, head); text != "" {
			return text
		}
		letter = "="
	}
	// Raise the fencing counter, to the proposed token if that is larger. The limits are the same
	// as in acquire.lua.
	proposed := r.number(r.arg(2))
	token := min(proposed, float64(r.now)+r.number(r.arg(4)))
	token = max(token, floor)
	counter, ok := r.hget(r.key(2), "token")
	if ok {
		token = max(token, r.number(counter)+1)
	}
	r.hset(r.key(2), "token", wireNumber(token))
	if !ok || leadingDigits(counter) != leadingDigits(wireNumber(token)) {
		r.extendTTL(r.key(2), r.arg(6))
	}
	if token == proposed {
		return letter + head
	}
	return letter + head + " " + wireNumber(token)
}

// extendTTL raises the TTL of a key. It never lowers it.
func (r *run) extendTTL(key, ttl string) {
	if float64(r.pttl(key)) < r.number(ttl) {
		r.pexpire(key, ttl)
	}
}

// leadingDigits returns a token without its last ten digits.
func leadingDigits(token string) string { return token[:max(0, len(token)-10)] }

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

// existingKeyReply returns the reply for a lock whose key already exists. It returns "" if the key
// is the caller's but the fencing counter is missing.
func existingKeyReply(r *run, head string) string {
	holder, _ := r.get(r.key(1))
	left := r.pttl(r.key(1))
	if holder != r.arg(1) {
		return fmt.Sprintf("-%s %d %s", head, left, holder)
	}
	if float64(left) < r.number(r.arg(3)) {
		r.pexpire(r.key(1), r.arg(3))
	}
	counter, ok := r.hget(r.key(2), "token")
	switch {
	case !ok:
		return ""
	case counter == r.arg(2):
		return "=" + head
	}
	return "=" + head + " " + counter
}
