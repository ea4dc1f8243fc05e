package source

import "time"

const (
	// refreshPeriod is the shortest average time between loads while refreshes keep coming.
	refreshPeriod = 5 * time.Second
	// loadShare lengthens that time for a large table, whose loads then take a tenth of it.
	loadShare = 10
	// refreshBurst is how far loads may be ahead of that pace, so that a few refreshes act at once.
	refreshBurst = 20 * time.Second
)

// A pacer makes frequent refreshes share loads. It is a token bucket; the zero value is full.
type pacer struct {
	fullAt time.Time
	usual  time.Duration // how long a load takes; it grows gradually, to ignore a stalled database
}

// pause counts a load that a refresh has caused, and returns the shortest time until the next load.
// That is at most the regular interval.
func (p *pacer) pause(now time.Time, took, every time.Duration) time.Duration {
	p.usual = min(took, max(2*p.usual, refreshPeriod/loadShare))
	ahead := max(p.fullAt.Sub(now), 0) + min(max(refreshPeriod, loadShare*p.usual), every)
	p.fullAt = now.Add(ahead)
	return max(ahead-refreshBurst, loadPause)
}
