package fakenode

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// acquire implements acquire.lua. It takes the lock on this node if the node may vote and the lock
// is free.
func acquire(r *run) string {
	head, floor, refusal := guard(r)
	return take(r, head, floor, refusal, 0)
}

// take implements the part of acquire.lua that follows node.lua. Claims use it too. least
// replaces a smaller proposed token.
func take(r *run, head string, floor float64, refusal string, least float64) string {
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
	token := min(max(proposed, least), float64(r.now)+r.number(r.arg(4)))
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

// extend implements extend.lua. It extends the lock if the key is still the caller's.
func extend(r *run) string {
	head := " " + r.time()
	holder, ok := r.get(r.key(1))
	if !ok {
		return "0" + head
	}
	left := r.pttl(r.key(1))
	if holder != r.arg(1) {
		return fmt.Sprintf("-%s %d %s", head, left, holder)
	}
	if float64(left) < r.number(r.arg(2)) {
		r.pexpire(r.key(1), r.arg(2))
	}
	if r.arg(3) != "0" {
		r.extendTTL(r.key(2), r.arg(3))
	}
	return "+" + head
}

// raise implements raise.lua. It raises the fencing counter if the key is the caller's.
func raise(r *run) string {
	if letter := notOurs(r); letter != "" {
		return letter
	}
	counter, ok := r.hget(r.key(2), "token")
	if !ok || r.number(counter) < r.number(r.arg(2)) {
		r.hset(r.key(2), "token", r.arg(2))
	}
	r.extendTTL(r.key(2), r.arg(3))
	return "+"
}

// release implements release.lua. If the key is the caller's, it releases the lock and notifies the
// wait queue. If the key must remain for a while, release shortens its TTL instead of deleting it.
func release(r *run) string {
	if letter := notOurs(r); letter != "" {
		return letter
	}
	left := float64(r.pttl(r.key(1)))
	if r.arg(2) == "0" {
		r.del(r.key(1))
	} else if left > r.number(r.arg(2)) || left < 0 {
		r.pexpire(r.key(1), r.arg(2))
	}
	if r.arg(3) != "silent" {
		notifyWaiters(r, r.key(2), r.arg(1))
	}
	return "+"
}

// swap implements swap.lua. It replaces the owner token of a lock.
func swap(r *run) string {
	head := " " + r.time()
	holder, ok := r.get(r.key(1))
	if !ok {
		return "0" + head
	}
	left := r.pttl(r.key(1))
	if holder != r.arg(1) && holder != r.arg(2) {
		return fmt.Sprintf("-%s %d %s", head, left, holder)
	}
	if node, all := r.hmget(r.key(3), "since", "from", "max", "floor"); all {
		r.raiseMaxTTL(r.key(3), node[0], node[1], node[2], node[3], r.arg(5))
	}
	r.set(r.key(1), r.arg(2), wireNumber(max(float64(left), r.number(r.arg(3)))))
	r.extendTTL(r.key(2), r.arg(4))
	return "+" + head
}

// inspect implements inspect.lua. It returns the state of a lock on this node.
func inspect(r *run) string {
	head := " " + r.time()
	counter, ok := r.hget(r.key(2), "token")
	if !ok {
		counter = "0"
	}
	holder, ok := r.get(r.key(1))
	if !ok {
		return "0" + head + " " + counter
	}
	return fmt.Sprintf("-%s %s %d %s", head, counter, r.pttl(r.key(1)), holder)
}

// notOurs returns the reply for a key that is not the caller's, or "" if it is the caller's. It is
// for scripts that do not read the clock.
func notOurs(r *run) string {
	holder, ok := r.get(r.key(1))
	switch {
	case !ok:
		return "0"
	case holder != r.arg(1):
		return fmt.Sprintf("- %d %s", r.pttl(r.key(1)), holder)
	}
	return ""
}

// await implements await.lua. It is an acquire that adds the client to the wait queue if the lock
// is held.
func await(r *run) string {
	head, floor, refusal := guard(r)
	text := take(r, head, floor, refusal, 0)
	queue, channel := r.key(4), r.arg(10)
	switch {
	case r.err != nil:
	case text[0] == '-':
		if e := r.find(queue); !r.full && (e == nil || e.hash != nil) {
			r.hset(queue, channel, r.arg(11))
			r.pexpire(queue, r.arg(12))
		}
		waiters := waitersOf(r, queue)
		waiters = waiters[:min(len(waiters), 100)]
		before := slices.Index(waiters, channel)
		if before < 0 {
			before = len(waiters)
		}
		text = "-" + head + " " + strconv.Itoa(before) + text[1+len(head):]
	case text[0] == '+':
		gone, waiters := r.arg(13), waitersOf(r, queue)
		switch {
		case gone == "*" && len(waiters) > 0:
			gone = waiters[0]
		case gone != "" && gone != "*":
			gone = channel[:max(len(channel)-10, 0)] + gone
		}
		leaveQueue(r, queue, channel)
		if gone != channel && slices.Contains(waiters, gone) {
			leaveQueue(r, queue, gone)
			r.publish(gone, "0   ")
		}
	}
	return text
}

// notifyWaiters notifies the first and the last client in the wait queue, as release.lua does.
func notifyWaiters(r *run, queue, owner string) {
	waiters := waitersOf(r, queue)
	notify := func(place string, index int) int {
		first := waiters[0][max(len(waiters[0])-10, 0):]
		since, _ := r.hget(queue, waiters[0])
		return r.publish(waiters[index], place+" "+first+" "+since+" "+owner)
	}
	for len(waiters) > 0 && notify("1", 0) == 0 {
		leaveQueue(r, queue, waiters[0])
		waiters = waiters[1:]
	}
	if len(waiters) > 1 {
		notify("3", len(waiters)-1)
	}
}

// waitersOf returns the channels in a wait queue, in order. The fake node stores the sorted set as
// a hash. A value of any other type counts as an empty queue.
func waitersOf(r *run, queue string) []string {
	if e := r.find(queue); e == nil || e.hash == nil {
		return nil
	}
	waiters := r.hkeys(queue)
	slices.SortFunc(waiters, func(a, b string) int {
		sinceA, _ := r.hget(queue, a)
		sinceB, _ := r.hget(queue, b)
		return cmp.Or(cmp.Compare(r.number(sinceA), r.number(sinceB)), cmp.Compare(a, b))
	})
	return waiters
}

// leaveQueue implements ZREM. Removing the last channel deletes the queue.
func leaveQueue(r *run, queue, channel string) {
	if len(waitersOf(r, queue)) == 0 {
		return
	}
	if r.hdel(queue, channel); len(r.hkeys(queue)) == 0 {
		r.del(queue)
	}
}
