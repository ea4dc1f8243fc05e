package ticksim

import (
	"slices"
	"strings"
	"time"
)

// A sample is the schedule of a job that each node had stored at one time.
type sample struct {
	at    time.Time
	plans []string // by node; each ends with the schedule in words
}

// sampleSchedules records what the nodes have stored, until the night is over. A wrong schedule on the
// nodes does harm only if an outage follows, which is too rare for a short night.
func (a *account) sampleSchedules() {
	for !a.isOver() {
		a.pause(29 * time.Second)
		for _, j := range changingJobs {
			s := sample{at: time.Now()}
			for _, n := range a.nodes {
				s.plans = append(s.plans, n.Hash("ql:h:ql:job:" + j.name)["plan"])
			}
			a.mu.Lock()
			a.samples[j.name] = append(a.samples[j.name], s)
			a.mu.Unlock()
		}
	}
}

// checkStored checks that a majority of the nodes had the schedule of the replicas whenever these had
// had the time to store it.
func (l timeline) checkStored(job string, every time.Duration) {
	i := slices.IndexFunc(l.tenures, func(t *tenure) bool {
		return t.job.every == every && t.words != ""
	})
	if i < 0 {
		return
	}
	for _, s := range l.samples[job] {
		right, what := 0, "was not stored"
		for _, plan := range s.plans {
			if strings.HasSuffix(plan, " "+l.tenures[i].words) {
				right++
			} else if plan != "" {
				what = "had an outdated schedule stored"
			}
		}
		if right < l.nodesNeeded() && l.wasStored(every, s.at, s.at) {
			l.Errorf("%v %s: the nodes had %q%s", tickID{job, s.at.UnixMilli()}, what, s.plans,
				l.around(s.at))
			return
		}
	}
}
