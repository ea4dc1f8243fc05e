//go:build unix

package proctest

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// A released replica obeys the pauses that a new client has stored, and each request runs once.
func TestReleasedReplicaSharesPausesAndRequests(t *testing.T) {
	t.Parallel()
	newer, older := build(t), buildReleased(t)
	c := newCluster(t, 4*time.Second)
	jobs := []string{"job-0", "job-3"} // one reports missed ticks, and one runs them late
	first := c.start(newer, "new-1", "-jobs=4", "-mixed")
	c.awaitAllJobs(first)
	var paused []schedule.Tick
	for _, job := range jobs {
		c.await("the pause", func() bool { return schedule.Pause(t.Context(), c.client, job, "") == nil })
		paused = append(paused, c.awaitPausedTick(job))
	}
	old := c.start(older, "old", "-jobs=4", "-mixed")
	c.start(newer, "new-2", "-jobs=4", "-mixed")
	var requested []schedule.Tick
	for _, p := range paused {
		requested = append(requested, c.request(func() (schedule.Tick, error) {
			return schedule.Rerun(t.Context(), c.client, p.Job, p.At)
		}), c.trigger(p.Job))
	}
	c.awaitRuns(40) // about 15 s, in which the old replica scans the histories
	c.shutDown(old)
	for _, e := range c.eventsOf("began", "old") {
		isRequested := func(r schedule.Tick) bool { return r.Job == e.Tick.Job && r.At.Equal(e.Tick.At) }
		if slices.Contains(jobs, e.Tick.Job) && !slices.ContainsFunc(requested, isRequested) {
			t.Errorf("the released replica ran %+v of a paused job", e.Tick)
		}
	}
	for _, tick := range requested {
		runs := slices.DeleteFunc(c.eventsOf("began", ""), func(e event) bool {
			return e.Tick.Job != tick.Job || !e.Tick.At.Equal(tick.At)
		})
		if len(runs) != 1 {
			t.Errorf("got the runs %+v, want one of %+v", runs, tick)
		}
	}
	for _, job := range jobs {
		c.awaitPausedTick(job) // the pause is still in force
	}
}

// awaitPausedTick returns a tick that is due after the call and is recorded as paused.
func (c *cluster) awaitPausedTick(job string) (tick schedule.Tick) {
	after := time.Now()
	c.await("a paused tick of "+job, func() bool {
		h, _ := schedule.ReadHistory(c.Context(), c.client, job)
		if len(h.Ticks) == 0 || h.Pause.Since.IsZero() {
			return false
		}
		tick = h.Ticks[0].Tick
		return h.Ticks[0].Fate == schedule.FatePaused && tick.At.After(after)
	})
	return tick
}

// trigger starts a manual run. It asks once more if the request had the same millisecond as a
// scheduled tick, which then takes its place.
func (c *cluster) trigger(job string) schedule.Tick {
	return c.request(func() (schedule.Tick, error) {
		tick, err := schedule.Trigger(c.Context(), c.client, job)
		if errors.Is(err, schedule.ErrTickTaken) && !errors.Is(err, schedule.ErrTickOverlap) {
			return schedule.Trigger(c.Context(), c.client, job)
		}
		return tick, err
	})
}

// request calls Trigger or Rerun until no other run is in the way.
func (c *cluster) request(call func() (schedule.Tick, error)) (tick schedule.Tick) {
	var err error
	c.await("a request to start", func() bool {
		tick, err = call()
		return !errors.Is(err, schedule.ErrTickOverlap)
	})
	if err != nil {
		c.Fatal(err)
	}
	return tick
}
