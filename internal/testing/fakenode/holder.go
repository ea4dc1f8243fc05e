package fakenode

import "fmt"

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
