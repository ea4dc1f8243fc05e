package schedule

// yields reports whether a run that catches up has to wait for the next look, and asks for that. It does
// around each instant of the job, because that tick would be skipped for it, however short it is. Looks
// are too far apart to find the gaps between ticks that come more often than every second.
func (j *job) yields(d due) bool {
	now := j.scheduler.clock.Now()
	next := j.sight.past.Since(now.Add(-watchStep))
	near := len(next) > 1 && next[0].Sub(now) < watchStep && next[1].Sub(next[0]) >= 4*watchStep
	if !near || d.again.Number > 0 || j.claimer.overlap != OverlapSkip {
		return false
	}
	j.sight.soon.Store(true)
	return true
}
