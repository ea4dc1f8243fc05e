package fakenode

import (
	"sync"
	"time"
)

// A pipe is one direction of a connection. It delivers items one at a time, in order, each no
// earlier than its delay allows. An empty pipe has no goroutine.
type pipe struct {
	mu    sync.Mutex // guards all below
	items []item
	last  time.Time // when the newest item is due
	busy  bool      // a goroutine or timer is about to deliver items
	ended bool
}

type item struct {
	due time.Time
	do  func()
}

// put adds an item. It does not block, and never runs do on the caller's goroutine.
func (p *pipe) put(delay time.Duration, do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended {
		return
	}
	now := time.Now()
	due := now.Add(max(0, delay))
	if due.Before(p.last) {
		due = p.last
	}
	p.last = due
	p.items = append(p.items, item{due: due, do: do})
	if !p.busy {
		p.busy = true
		p.next(now)
	}
}

// next makes sure that run is called when the oldest item is due. Called with p.mu held.
func (p *pipe) next(now time.Time) { later(p.items[0].due.Sub(now), p.run) }

// later calls f after d, on another goroutine. It never arms a timer that is already due, because
// two such timers in a bubble crash the race detector (golang/go#78156).
func later(d time.Duration, f func()) {
	if d <= 0 {
		go f()
		return
	}
	time.AfterFunc(d, f)
}

// run delivers the items that are due and returns.
func (p *pipe) run() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.items) > 0 {
		now := time.Now()
		if p.items[0].due.After(now) {
			p.next(now)
			return
		}
		do := p.items[0].do
		p.items = p.items[1:]
		p.mu.Unlock()
		do()
		p.mu.Lock()
	}
	p.busy = false
}

// clear drops all items.
func (p *pipe) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.items = nil
}

// end drops all items, including those added later.
func (p *pipe) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.items, p.ended = nil, true
}
