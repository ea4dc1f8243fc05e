package goredis

import (
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// maxDialPause is the longest pause between two dials to a silent server. The last one may have
// been lost in a partition that has healed.
const maxDialPause = 2 * redisnode.ProbeInterval

// maxBacklogSilence is how long a server that works off a backlog may send nothing to one client.
// With a second, a fleet of 200 dials into that backlog and loses held locks.
const maxBacklogSilence = DefaultConnectTimeout / 2

// minBacklog is the least time of a dial that shows a busy server. Beside a server that is near, a
// dial can take twice the healthy time by chance.
const minBacklog = 100 * time.Millisecond

// dialState is what a pool knows about the dials that calls have started.
type dialState struct {
	running      int
	startedAt    time.Time // of the newest
	err          error     // of the last that has ended
	endedAt      time.Time
	failingSince time.Time // when the first dial failed after the last success
	keepsFailing bool      // a dial that began since then has failed too
	missingSince time.Time // when dialing started; zero if a connection works or none is needed
	waitingSince time.Time // since when dials have been running, and none has succeeded promptly
	busyUntil    time.Time // see isBusy
	times        connectTimes

	newestRuns bool // the newest has not ended
	timedOut   bool // the last that has ended failed after a long wait
	heard      lastHeard

	firstTimeoutAt time.Time // since a dial last succeeded promptly; zero if none has timed out
}

// lastHeard is when a server last sent data on any connection. It is safe for concurrent use.
type lastHeard struct {
	origin  time.Time
	elapsed atomic.Int64 // since origin
}

func (h *lastHeard) set() { h.elapsed.Store(int64(time.Since(h.origin))) }

func (h *lastHeard) get() time.Time { return h.origin.Add(time.Duration(h.elapsed.Load())) }

// start notes that a dial begins.
func (d *dialState) start(now time.Time) {
	if d.running == 0 {
		d.waitingSince = now
	}
	d.running++
	d.startedAt = now
	d.newestRuns = true
}

// end notes the result of a dial.
func (d *dialState) end(began, now time.Time, err error) {
	d.running--
	d.noteResult(began, now, err)
	d.endedAt = now
	d.timedOut = err != nil && now.Sub(began) > maxBacklogSilence
	if d.timedOut && d.firstTimeoutAt.IsZero() {
		d.firstTimeoutAt = now
	}
	if began.Equal(d.startedAt) {
		d.newestRuns = false
	}
	if d.running == 0 {
		d.missingSince = time.Time{}
	}
	switch took := now.Sub(began); {
	case err != nil:
	case !d.times.isSlow(took):
		d.waitingSince = now
		d.busyUntil = time.Time{}
		d.firstTimeoutAt = time.Time{}
	case took >= minBacklog:
		d.busyUntil = now.Add(min(took, maxDialPause))
	}
}

// noteResult tells a server that keeps failing from a single fault. A gateway that closes its
// connections fails all dials that are running, but not the next one.
func (d *dialState) noteResult(began, now time.Time, err error) {
	switch {
	case err == nil:
		d.keepsFailing = false
	case d.err == nil:
		d.failingSince = now
	case !began.Before(d.failingSince):
		d.keepsFailing = true
	}
	d.err = err
}

// isBusy reports whether a slow dial has just shown that the server works off a backlog. The pool
// then makes do with the connections that work. A client that is not next to its server sends
// several batches at once, and a handshake for each would renew the backlog.
func (d *dialState) isBusy(now time.Time) bool { return now.Before(d.busyUntil) }

// hasEnough reports whether a call should leave the dialing to those that are running. open
// is the number of the pool's connections.
//
// While a server stalls, each batch finds no idle connection. If each dialed, the TLS handshakes of
// a fleet would prolong the stall. One dial at a time would slow a burst on a healthy server, so
// that applies only after a dial has timed out. The server still works through abandoned
// handshakes, and would never catch up if each client kept adding several.
func (d *dialState) hasEnough(kind callKind, open int, now time.Time) bool {
	if d.running >= redisnode.MaxBatches {
		return true
	}
	isStalled, age := d.times.isSlow(now.Sub(d.waitingSince)), now.Sub(d.startedAt)
	switch {
	case d.running == 0:
		return false
	case d.timedOut && age < d.pauseAfterTimeout(now):
		return true
	case d.newestRuns && open > 0 && d.isCatchingUp(now):
		return age < DefaultConnectTimeout // that dial is in the server's backlog
	case kind == probeCall:
		return age < redisnode.ProbeInterval
	case isStalled: // dial after 0.5 s, 1.5 s, 2.5 s and so on
		waited := d.startedAt.Sub(d.waitingSince)
		return age < min(redisnode.ProbeInterval+max(waited, 0), maxDialPause)
	}
	return false
}

// pauseAfterTimeout returns how long a dial runs alone, after an earlier one has timed out.
//
// A proxy that was silent never answers the dials of that time, and held locks expire before a
// second timeout. So the first pause of an outage is shorter. Further short pauses would only load
// a server that is recovering.
func (d *dialState) pauseAfterTimeout(now time.Time) time.Duration {
	if now.Sub(d.firstTimeoutAt) < DefaultConnectTimeout {
		return maxBacklogSilence
	}
	return DefaultConnectTimeout
}

// isCatchingUp reports whether the server keeps sending data although the dials are slow. Earlier
// data shows no backlog: the server may have fallen silent in the middle of a login.
func (d *dialState) isCatchingUp(now time.Time) bool {
	heardAt := d.heard.get()
	isRecent := heardAt.After(d.startedAt) && now.Sub(heardAt) < maxBacklogSilence
	return isRecent && d.times.isSlow(heardAt.Sub(d.waitingSince))
}

// connectTimes knows how long connecting takes while the server is healthy. That is the shortest
// time in two periods of maxConnectionAge, so a stall does not count, but a longer route soon does.
type connectTimes struct {
	current, previous time.Duration // the shortest of each period
	periodBegan       time.Time     // zero before the first connection
}

// add records how long a connection took.
func (c *connectTimes) add(took time.Duration, now time.Time) {
	switch {
	case c.periodBegan.IsZero():
		*c = connectTimes{current: took, previous: took, periodBegan: now}
	case now.Sub(c.periodBegan) >= maxConnectionAge:
		*c = connectTimes{current: took, previous: c.current, periodBegan: now}
	default:
		c.current = min(c.current, took)
	}
}

// healthy returns the healthy time, or zero before the first connection.
func (c *connectTimes) healthy() time.Duration { return min(c.current, c.previous) }

// isSlow reports whether d is over twice the healthy time, if that is known.
func (c *connectTimes) isSlow(d time.Duration) bool {
	return !c.periodBegan.IsZero() && d > 2*c.healthy()
}
