package fakenode

import (
	"cmp"
	"slices"
	"strconv"
)

// await is await.lua: an acquire by a client that gets a place in the queue if it is refused.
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
		waits := waitersOf(r, queue)
		waits = waits[:min(len(waits), 100)]
		before := slices.Index(waits, channel)
		if before < 0 {
			before = len(waits)
		}
		text = "-" + head + " " + strconv.Itoa(before) + text[1+len(head):]
	case text[0] == '+':
		gone, waits := r.arg(13), waitersOf(r, queue)
		switch {
		case gone == "*" && len(waits) > 0:
			gone = waits[0]
		case gone != "" && gone != "*":
			gone = channel[:max(len(channel)-10, 0)] + gone
		}
		leaveQueue(r, queue, channel)
		if gone != channel && slices.Contains(waits, gone) {
			leaveQueue(r, queue, gone)
			r.publish(gone, "0   ")
		}
	}
	return text
}

// callWaiters calls the first waiting client, and tells the last one, as release.lua does.
func callWaiters(r *run, queue, owner string) {
	waits := waitersOf(r, queue)
	call := func(place string, who int) int {
		first := waits[0][max(len(waits[0])-10, 0):]
		since, _ := r.hget(queue, waits[0])
		return r.publish(waits[who], place+" "+first+" "+since+" "+owner)
	}
	for len(waits) > 0 && call("1", 0) == 0 {
		leaveQueue(r, queue, waits[0])
		waits = waits[1:]
	}
	if len(waits) > 1 {
		call("3", len(waits)-1)
	}
}

// waitersOf returns the channels in a queue, in order. The fake node keeps the sorted set as a
// hash. Any other value under the key counts as no queue.
func waitersOf(r *run, queue string) []string {
	if e := r.find(queue); e == nil || e.hash == nil {
		return nil
	}
	waits := r.hkeys(queue)
	slices.SortFunc(waits, func(a, b string) int {
		sinceA, _ := r.hget(queue, a)
		sinceB, _ := r.hget(queue, b)
		return cmp.Or(cmp.Compare(r.number(sinceA), r.number(sinceB)), cmp.Compare(a, b))
	})
	return waits
}

// leaveQueue is ZREM. It deletes the queue with its last channel.
func leaveQueue(r *run, queue, channel string) {
	if len(waitersOf(r, queue)) == 0 {
		return
	}
	if r.hdel(queue, channel); len(r.hkeys(queue)) == 0 {
		r.del(queue)
	}
}
