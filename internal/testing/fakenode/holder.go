package fakenode

import "fmt"

// extend is extend.lua: it prolongs the lock, if the key is still the caller's.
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
		r.keep(r.key(2), r.arg(3))
	}
	return "+" + head
}

// raise is raise.lua: it lifts the register, if the key is the caller's.
func raise(r *run) string {
	if letter := notOurs(r); letter != "" {
		return letter
	}
	register, ok := r.hget(r.key(2), "token")
	if !ok || r.number(register) < r.number(r.arg(2)) {
		r.hset(r.key(2), "token", r.arg(2))
	}
	r.keep(r.key(2), r.arg(3))
	return "+"
}

// release is release.lua: it frees the lock, if the key is the caller's, and calls the clients
// whose turn it is. If the key has to stay for a while, it is set to expire then.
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
		callWaiters(r, r.key(2), r.arg(1))
	}
	return "+"
}

// swap is swap.lua: it replaces the owner token of a lock by a new one.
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
		r.larger(r.key(3), node[0], node[1], node[2], node[3], r.arg(5))
	}
	r.set(r.key(1), r.arg(2), wireNumber(max(float64(left), r.number(r.arg(3)))))
	r.keep(r.key(2), r.arg(4))
	return "+" + head
}

// inspect is inspect.lua: it says what this node knows of a name.
func inspect(r *run) string {
	head := " " + r.time()
	register, ok := r.hget(r.key(2), "token")
	if !ok {
		register = "0"
	}
	holder, ok := r.get(r.key(1))
	if !ok {
		return "0" + head + " " + register
	}
	return fmt.Sprintf("-%s %s %d %s", head, register, r.pttl(r.key(1)), holder)
}

// notOurs returns the reply if the key is not the caller's, for scripts that do not read the clock.
// It returns "" if the key is the caller's.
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
