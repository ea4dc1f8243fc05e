package locker

import (
	"sync"
	"time"
)

// wakeDelay is the time from wake to the next pass. Calls in that time share the pass.
const wakeDelay = 250 * time.Millisecond

// A passTimer starts the passes of a tracker. It takes the place of recovery.Scanner.Run.
type passTimer struct {
	mu    sync.Mutex  // guards the fields below
	timer *time.Timer // for the next pass
	woken bool        // wake was called since the last pass began
}

// after calls pass once, after the given time or soon after wake.
func (p *passTimer) after(wait time.Duration, pass func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.woken {
		wait = wakeDelay
	}
	p.timer = time.AfterFunc(wait, func() {
		p.mu.Lock()
		p.woken = false
		p.mu.Unlock()
		pass()
	})
}

// wake brings the next pass forward.
func (p *passTimer) wake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.woken && p.timer != nil && p.timer.Stop() {
		p.timer.Reset(wakeDelay)
	}
	p.woken = true
}
