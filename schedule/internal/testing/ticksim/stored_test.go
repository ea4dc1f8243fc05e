package ticksim

import (
	"slices"
	"strings"
	"time"
)

// A sample holds the stored schedule of one job on each node, at one time.
type sample struct {
	at        time.Time
	schedules []string // by node; each ends with the description
}

// sampleSchedules records the stored schedules until the faults are over. They are checked directly
// because a wrong schedule only does harm if an outage follows, which is too rare in a short
// simulation.
func (c *checker) sampleSchedules() {
	for !c.isOver() {
		c.pause(29 * time.Second)
		for _, j := range changingJobs {
			s := sample{at: time.Now()}
			for _, n := range c.nodes {
				s.schedules = append(s.schedules, n.Hash("ql:h:ql:job:" + j.name)["plan"])
			}
			c.mu.Lock()
			c.samples[j.name] = append(c.samples[j.name], s)
			c.mu.Unlock()
		}
	}
}

// checkStored checks that a majority of the nodes stored the replicas' schedule whenever the
// replicas had had enough time to store it.
func (l timeline) checkStored(job string, every time.Duration) {
	i := slices.IndexFunc(l.registrations, func(t *registration) bool {
		return t.job.every == every && t.description != ""
	})
	if i < 0 {
		return
	}
	for _, s := range l.samples[job] {
		right, what := 0, "was not stored"
		for _, stored := range s.schedules {
			if strings.HasSuffix(stored, " "+l.registrations[i].description) {
				right++
			} else if stored != "" {
				what = "had an outdated schedule stored"
			}
		}
		if right < l.majority() && l.wasStored(every, s.at, s.at) {
			l.Errorf("%v %s: the nodes had %q%s", tickID{job, s.at.UnixMilli()}, what, s.schedules,
				l.around(s.at))
			return
		}
	}
}
