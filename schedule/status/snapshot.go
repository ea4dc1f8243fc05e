package status

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// A snapshot is all that is known at one moment.
type snapshot struct {
	now    time.Time // in the scheduler's location
	idle   string    // see source.idle
	nodes  nodes
	jobs   []*job        // by name
	unread jobList       // listed jobs that are not among jobs
	missed map[int64]int // how many jobs missed a tick, by its instant in Unix ms
	readAt time.Time     // see records
	stale  bool          // the histories may be out of date

	starting bool // see source.isStarting
}

// snapshot joins the jobs of this replica with what the nodes said last.
func (s *source) snapshot(current bool) *snapshot {
	known := s.known()
	v := &snapshot{now: s.Now(), idle: s.idle(), nodes: s.nodes(), readAt: known.at,
		stale: known.failed || !current}
	v.starting = s.isStarting(v.nodes)
	for _, info := range s.localJobs() {
		j := &job{JobInfo: info, here: true, memory: s.Memory(info.Name)}
		if r := known.jobs[info.Name]; r != nil {
			j.record = *r
		}
		v.jobs = append(v.jobs, j)
	}
	return v
}

func countMissed(jobs []*job) map[int64]int {
	missed := make(map[int64]int)
	for _, j := range jobs {
		for _, t := range j.Ticks {
			if t.Fate == quorum.FateMissed {
				missed[t.At.UnixMilli()]++
			}
		}
	}
	return missed
}

// idle says why this replica runs no ticks whatever the nodes do; "" if it does.
func (s *source) idle() string {
	switch started, shutDown := s.State(); {
	case shutDown:
		return "the scheduler is shut down"
	case !started:
		return "the scheduler is not started"
	}
	select {
	case <-s.Done:
		return "the client is closed"
	default:
		return ""
	}
}

// A node is one node as this replica sees it.
type node struct {
	quorum.NodeReport
	Name string // its address, without password
	Why  string // it gives no vote; "": it does
}

type nodes []node

var errSilent = errors.New("does not answer")

// nodes returns the last answer of each node, unless the next one is overdue.
func (s *source) nodes() nodes {
	s.mu.Lock()
	checks := slices.Clone(s.checks)
	s.mu.Unlock()
	var all nodes
	for i, c := range checks {
		switch standing := s.Engine.Standing(i); {
		// Half, because the question leaves a little after the request that waits for it began.
		case !c.asked.IsZero() && time.Since(c.asked) >= max(silentAfter/2, 2*c.usualLatency()):
			c.report = quorum.NodeReport{Err: errSilent}
		case c.report.Err == nil && (!c.report.Reachable || standing.Err != nil):
			c.report = standing // it was never checked, or has failed since
		}
		all = append(all, node{c.report, excerpt(s.Engine.NodeName(i)), s.explain(i, c.report.Err)})
	}
	return all
}

func (c check) usualLatency() time.Duration {
	if !c.report.Reachable {
		return 0
	}
	return c.report.Latency
}

// explain says why a node gives no vote, in the words that the errors of redlock have for it.
func (s *source) explain(i int, err error) string {
	if err == nil {
		return ""
	}
	if wait, ok := errors.AsType[*quorum.WaitError](err); ok && !wait.Stepped && wait.Larger == 0 {
		return "new or restarted, votes in " + span(wait.Left)
	}
	out := quorum.Outcome{Verdict: quorum.NoQuorum, Errs: []quorum.NodeErr{{Node: i, Err: err}}}
	if round, ok := errors.AsType[*redlock.RoundError](s.Error("vote", "", out)); ok {
		err = round.Errs[0].Err
	}
	return excerpt(err.Error())
}

// Quorum is how many have to vote.
func (all nodes) Quorum() int { return quorum.Majority(len(all)) }

// Votes is how many do.
func (all nodes) Votes() (votes int) {
	for _, n := range all {
		if n.Err == nil {
			votes++
		}
	}
	return votes
}

// HasQuorum reports whether a majority votes.
func (all nodes) HasQuorum() bool { return all.Votes() >= all.Quorum() }

// majorityAnswers reports whether a majority answers, with or without a vote.
func (all nodes) majorityAnswers() bool {
	silent := func(n node) bool { return !n.Reachable }
	return len(slices.DeleteFunc(slices.Clone(all), silent)) >= all.Quorum()
}

// quorumIn returns how long it takes until a majority votes, if only the restart guard is in the
// way. It returns 0 if a majority votes already, or if waiting will not give one.
func (all nodes) quorumIn() time.Duration {
	var waits []time.Duration
	for _, n := range all {
		if n.Err == nil {
			waits = append(waits, 0)
		} else if wait, ok := errors.AsType[*quorum.WaitError](n.Err); ok && !wait.Stepped {
			waits = append(waits, max(wait.Left, 1))
		}
	}
	if len(waits) < all.Quorum() {
		return 0
	}
	slices.Sort(waits)
	return waits[all.Quorum()-1]
}

// countdown is "locks available in 7 s", rounded up.
func (all nodes) countdown() string {
	return "locks available in " + roughly(all.quorumIn()+time.Second-1)
}

// isStarting reports whether this replica has just started and waits for new nodes to vote. That
// takes MaxTTL and is expected. The same wait later in the life of a replica is an outage.
func (s *source) isStarting(all nodes) bool {
	wait := all.quorumIn()
	return wait > 0 && s.Uptime()+wait <= 2*s.MaxTTL
}

// String is "2 of 3 nodes vote".
func (all nodes) String() string {
	verb := "vote"
	if all.Votes() == 1 {
		verb = "votes"
	}
	return fmt.Sprintf("%d of %s %s", all.Votes(), count(len(all), "node"), verb)
}
