package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// A term is a period in which one replica was the leader.
type term struct {
	replica  string
	from, to time.Time // to is zero while it lasts
	killed   bool      // it ended with the replica's death
}

// findTerms returns the terms in order. A dead or frozen leader cannot record the end of its term,
// so the kill or the start of the next term takes its place.
func findTerms(records []entry, faults []fault) (terms []term) {
	for _, e := range records {
		if last := len(terms) - 1; last >= 0 && terms[last].to.IsZero() &&
			(e.Kind == "leader" || (e.Kind == "standby" && e.replica == terms[last].replica)) {
			terms[last].to = e.received
		}
		if e.Kind == "leader" {
			terms = append(terms, term{replica: e.replica, from: e.received})
		}
	}
	for i, t := range terms {
		for _, f := range faults {
			if f.kind == "kill" && f.target == t.replica && t.lastsUntil(f.from) {
				terms[i].to = f.from
				terms[i].killed = true
			}
		}
	}
	return terms
}

func (t term) lastsUntil(at time.Time) bool { return t.to.IsZero() || t.to.After(at) }

// leader returns the name of the current leader, or "". It needs s.mu.
func (s *cluster) leader() string {
	terms := findTerms(s.records, s.faults)
	if last := len(terms) - 1; last >= 0 && terms[last].to.IsZero() {
		return terms[last].replica
	}
	return ""
}

// A takeover is the tick of newsletter before which killLeader has killed the leader.
type takeover struct {
	tick   time.Time
	killed string // the replica
}

// successorRun returns the first run of the tick, unless the killed leader has started it.
func (t takeover) successorRun(records []entry) (run taskRun, found bool) {
	runs := newJobLog(newsletter.name, records).runsOf(t.tick)
	if len(runs) == 0 || runs[0].replica == t.killed {
		return taskRun{}, false
	}
	return runs[0], true
}

// killLead is how long before a tick the leader is killed. Its lease then outlasts the tick.
const killLead = 500 * time.Millisecond

// killLeader kills the leader just before a tick of newsletter. If no successor takes that tick
// over, as on a slow machine, it tries again until faultPatience has passed. Each try is checked.
func killLeader(ctx context.Context, s *cluster) {
	killed := false
	for end := time.Now().Add(faultPatience); time.Now().Before(end) && !s.wasTakenOver(); {
		tick := newsletter.nextTick(time.Now().Add(killLead))
		if sleepUntil(ctx, tick.Add(-killLead)) != nil {
			return
		}
		if leader := s.beginTakeover(tick); leader != "" {
			killBeforeTick(ctx, s, leader, tick)
			killed = true
		}
	}
	if !killed {
		s.abandon("no leader was killed: there was none, or no standby was ready")
	}
}

// killBeforeTick kills the leader. It starts a replacement only after the takeover, because a
// replica cannot take over a tick older than itself.
func killBeforeTick(ctx context.Context, s *cluster, leader string, tick time.Time) {
	endFault := s.beginFault("kill", leader)
	endScene := s.beginScene(leaderScene(leader))
	sendKill(s, s.replicaNamed(leader), "")
	_ = sleepUntil(ctx, time.Now().Add(ttl))
	poll(ctx, time.Until(tick.Add(takeoverTime)), s.wasTakenOver)
	endFault()
	endScene()
	replace(ctx, s)
}

// beginTakeover chooses the tick for the takeover, and returns the leader to kill. It returns "" if
// there is none, or if a replica is still starting.
func (s *cluster) beginTakeover(tick time.Time) (leader string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	leader = s.leader()
	starting := slices.ContainsFunc(s.replicas, func(r *replica) bool { return r.state == "starting" })
	if leader == "" || starting {
		return ""
	}
	s.takeovers = append(s.takeovers, takeover{tick: tick, killed: leader})
	return leader
}

// wasTakenOver reports whether a successor has run the tick of the latest takeover.
func (s *cluster) wasTakenOver() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.takeovers) == 0 {
		return false
	}
	_, found := s.takeovers[len(s.takeovers)-1].successorRun(s.records)
	return found
}

// checkTakeover checks that a successor ran the tick. Only a slow machine excuses a miss.
func (v *verdict) checkTakeover(t takeover, records []entry) {
	switch run, found := t.successorRun(records); {
	case found:
		v.slowTakeover = false
		v.recoveries = append(v.recoveries, fmt.Sprintf(
			"%s %s: leader %s was killed; %s ran it %v late", newsletter.name, clockTime(t.tick),
			t.killed, run.replica, run.received.Sub(t.tick).Round(100*time.Millisecond)))
	case faultAt(v.slow, t.tick) != "":
		v.slowTakeover = true
	default:
		v.violate("%q at %s was not taken over from %s", newsletter.name, clockTime(t.tick), t.killed)
	}
}

// missOnLeader finds the reason for a missed tick of newsletter. An Elector can miss a tick at a
// change of leader, and only a fault may cause such a change.
func (v *verdict) missOnLeader(j *jobVerdict, at time.Time) {
	steady := slices.ContainsFunc(v.terms, func(t term) bool {
		return t.from.Before(at.Add(-schedule.DefaultGuard)) && t.lastsUntil(at.Add(takeoverTime))
	})
	switch hit := faultAt(v.faults, at); {
	case wipedAt(v.faults, at):
		j.missed[reasonWiped]++
	case hit != "" && !steady && len(v.terms) > 0:
		j.missed[reasonNoLeader+" ("+hit+")"]++
	case faultAt(v.slow, at) != "":
		j.missByDelay(at)
	default:
		j.unexplained++
		v.violate("%q at %s did not run on any leader", j.name, clockTime(at))
	}
}

// checkOnLeader checks a tick of newsletter that has several runs. An Elector promises one start
// only if gocron fires on time. After a stall, a task may also take its run for a later tick's.
func (v *verdict) checkOnLeader(j *jobVerdict, runs []taskRun) {
	if punctual := slices.DeleteFunc(slices.Clone(runs), v.followsStall); len(punctual) > 1 {
		v.ranTwice(j, runs)
		return
	}
	j.repeated++
	v.remarks = append(v.remarks, fmt.Sprintf("%s %s: repeated, because a leader had stalled",
		j.name, clockTime(runs[0].tick())))
}

// followsStall reports whether a run's replica had just stalled for longer than the guard.
func (v *verdict) followsStall(r taskRun) bool {
	return slices.ContainsFunc(v.delays, func(d fault) bool {
		return d.target == r.replica && d.to.Sub(d.from) > schedule.DefaultGuard &&
			d.from.Before(r.received) && r.received.Before(d.to.Add(takeoverTime))
	})
}
