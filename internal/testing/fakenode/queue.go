package fakenode

import (
	"cmp"
	"slices"
	"strconv"
)

// await implements await.lua. It is an acquire that adds the client to the wait queue if the lock
// is held.
func await(r *run) string {
	head, floor, refusal := guard(r)
	text := take(r, head, floor, refusal)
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
