package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A story is what the demo's page shows at one moment.
type story struct {
	Headline headline
	Observed string // the runs since the headline's fault
	Retry    *retryReport
	Progress string
	Slow     bool // the machine has just delayed a replica or the nodes
	Replicas []member
	Nodes    []member
	Voting   int
	Quorum   int
	Timeline timeline
	Report   *report // nil until the end
}

type headline struct {
	Tone               string // "", "fault", "good" or "bad"
	Label, Title, Text string
}

// A member is a replica or a node.
type member struct {
	Name, Number, State string
	Leads               bool
}

// story describes the cluster. v is nil until the demo has its verdict.
func (s *cluster) story(now time.Time, v *verdict) story {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := story{Replicas: s.replicaStates(), Quorum: len(s.addrs)/2 + 1, Progress: "Finishing"}
	st.Nodes, st.Voting = s.nodeStates()
	st.Slow = v == nil && slices.ContainsFunc(slowPeriods(s.records, s.faults),
		func(f fault) bool { return f.to.After(now) })
	if s.from.IsZero() {
		st.Progress = "Starting"
		st.Headline = headline{Label: "No fault yet", Title: "The replicas are starting",
			Text: premise}
		return st
	}
	st.Timeline = s.timeline(now, v != nil)
	st.Retry = s.retry().report()
	if now.Before(s.until) {
		st.Progress = fmt.Sprint(s.until.Sub(now).Round(time.Second), " left")
	}
	switch {
	case v != nil:
		st.Headline, st.Report, st.Progress = v.headline(), new(v.report()), "The demo has ended"
	case len(s.scenes) == 0:
		st.Headline = headline{Label: "No fault yet", Title: "Each tick runs on one replica",
			Text: premise}
	default:
		c := currentScene(s.scenes)
		st.Headline, st.Observed = c.headline(), describeRunsSince(s.records, c.from)
	}
	return st
}

// TTLNote returns the note on the demo's TTL as one paragraph.
func (story) TTLNote() string { return strings.Join(ttlNote, " ") }

const premise = "All replicas have the same jobs. A tick is one scheduled time of a job," +
	" and by default starts at most once, even if replicas and nodes fail."

// replicaStates needs s.mu. A long list leaves out the replicas that have exited.
func (s *cluster) replicaStates() (all []member) {
	leader := s.leader()
	for _, r := range s.replicas {
		if len(s.replicas) <= 9 || (r.state != "killed" && r.state != "stopped") {
			all = append(all, member{Name: r.name, Number: numberOf(r.name),
				State: r.state, Leads: r.name == leader})
		}
	}
	return all
}

// nodeStates needs s.mu.
func (s *cluster) nodeStates() (all []member, voting int) {
	for i, up := range s.up {
		node := member{Name: fmt.Sprint("node ", i+1), State: "no vote"}
		if !up {
			node.State = "down"
		} else if s.voting[i] {
			node.State = "votes"
			voting++
		}
		all = append(all, node)
	}
	return all, voting
}

// describeRunsSince says which replicas have started runs since a fault began.
func describeRunsSince(records []entry, from time.Time) string {
	count, replicas := 0, make(map[string]bool)
	for _, e := range records {
		if e.Kind == "run" && e.received.After(from) {
			count++
			replicas[e.replica] = true
		}
	}
	if count == 0 {
		return "Runs since this fault began: none yet."
	}
	return fmt.Sprintf("Runs since this fault began: %d, on %s.",
		count, joinAnd(sortedKeys(replicas)))
}
