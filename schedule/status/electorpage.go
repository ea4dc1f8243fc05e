package status

import (
	"context"
	"html/template"
	"net/http"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/operator/inspect"
)

// An electorPage serves the page of an Elector.
type electorPage struct {
	options   *page
	candidate candidate
}

func (p electorPage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !allowPageRequest(w, r, http.MethodGet, http.MethodHead) {
		return
	}
	if query := r.URL.Query(); query.Has("file") {
		serveFile(w, r, query.Get("file"))
		return
	}
	render(w, r, http.StatusOK, "election.html", p.view(r.Context()).election())
}

// view blocks like Election.ForPage.
func (p electorPage) view(ctx context.Context) electionView {
	c := p.candidate
	state := c.Election.ForPage(ctx)
	v := electionView{page: p.options, snapshot: c.replica.nodesSnapshot(),
		name: excerpt(c.Name), state: state, leading: c.Leading(), idleSince: c.IdleSince(state)}
	v.inactive = c.inactiveReason()
	return v
}

// An electionView is a view of an election. It reads no clock and does no I/O.
type electionView struct {
	view
	name      string // escaped
	state     inspect.ElectionState
	leading   bool
	idleSince time.Time // see inspect.Candidate
}

// An election is the template data for the page of an Elector.
type election struct {
	layout
	Name, Role string
	LastStart  string
	Ago        template.HTML // since the last start; empty if that is unknown
	Finding    *message
}

func (v electionView) election() election {
	e := election{layout: v.layout(v.headline()), Name: v.name, Role: v.role(), Finding: v.finding()}
	e.alarmIf(e.Finding != nil)
	if e.Finding != nil && v.leader() == "" && v.state.IsVacant() {
		e.Outage = true
	}
	switch last := v.state.LastStart(); {
	case !last.IsZero():
		e.LastStart = v.formatTime(last.Truncate(time.Second))
		if !last.After(v.now) { // one node's clock can be ahead
			e.Ago = v.timer(last)
		}
	case v.state.LacksLastStart():
		e.LastStart = "None recorded"
	default:
		e.LastStart = "Not known"
	}
	return e
}

// leader returns the name of the leader, or "". This replica's own lease is newer than the cache,
// and is also known if some nodes do not answer.
func (v electionView) leader() string {
	if v.leading {
		return excerpt(v.replica.Identity)
	}
	return excerpt(v.state.Lease.Holder)
}

func (v electionView) headline() string {
	switch ofNodes := v.nodesHeadline(); {
	case ofNodes != "":
		return ofNodes
	case v.leader() != "":
		return v.leader() + " leads " + v.name
	case v.state.IsVacant():
		return "No leader"
	}
	return "Leader unknown"
}

func (v electionView) role() string {
	switch {
	case v.inactive != "":
		return "has left the election"
	case v.leading:
		return "is the leader"
	}
	return "is a standby"
}

// finding says why jobs may not run although there is a quorum, or returns nil.
func (v electionView) finding() *message {
	switch {
	case !v.nodes.HasQuorum():
		return nil
	case !v.idleSince.IsZero():
		return &message{State: "missed",
			What: "The leader is idle: it started no job when one was due here, for example " +
				v.at(v.idleSince.Truncate(time.Second)),
			Why: "That is harmless if it has used up WithLimitedRuns, or waits for a long run.",
			Remedy: "Otherwise check that it has called Start and has the same jobs. If you stop" +
				" its process, a standby takes over."}
	case v.leader() != "":
		return nil
	case v.state.IsVacant():
		return &message{State: "missed", What: "No replica holds the lease, so no job starts",
			Why:    "A standby normally takes over within seconds.",
			Remedy: "If none does, check that a replica with an open Elector can reach Redis."}
	}
	return &message{State: "unknown",
		What:   "A replica may hold the lease on the nodes that have not answered",
		Remedy: "Check those nodes, or open the page of another replica."}
}
