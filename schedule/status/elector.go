package status

import (
	"errors"
	"net/http"

	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/inspect"
)

// ElectorHandlers makes the handlers for an Elector; see [ForElector].
type ElectorHandlers struct{ elector *schedule.Elector }

// ForElector returns the handlers that show an election and the nodes. They show no jobs, because
// gocron does not name them to an Elector. A request has no effect on the election.
func ForElector(e *schedule.Elector) ElectorHandlers { return ElectorHandlers{e} }

// Page returns a handler for a web page of the leader, this replica's role, the last tick, and the
// nodes. Mount it like the function [Page]. Times are in UTC. The page has no buttons and shows no
// runs, so [WithTitle] is the only option that has an effect.
func (h ElectorHandlers) Page(opts ...PageOption) http.Handler {
	c, err := h.candidate()
	p := &page{replica: c.replica}
	if err := errors.Join(err, p.apply(opts)); err != nil {
		return errorHandler("Page", err)
	}
	return electorPage{p, c}
}

// Metrics is like the function [Metrics], but reports the election in place of the jobs. If a
// process serves several such handlers, give each its own path and its own scrape job in
// Prometheus, because all report the nodes. The module schedule/promquorumlock joins them.
func (h ElectorHandlers) Metrics() http.Handler {
	c, err := h.candidate()
	if err != nil {
		return errorHandler("Metrics", err)
	}
	return metricsHandler(c.scrape)
}

// Health is like the function [Health]. It succeeds on the leader and on a standby, and its line
// ends with that role. It responds with 503 once the Elector or its client is closed. An
// Elector does not see whether gocron runs, so the check also succeeds before gocron's Start.
func (h ElectorHandlers) Health() http.Handler {
	c, err := h.candidate()
	if err != nil {
		return errorHandler("Health", err)
	}
	return healthHandler(c.health)
}

// A candidate is an Elector as the handlers see it.
type candidate struct {
	*inspect.Elector
	replica *replica
}

func (h ElectorHandlers) candidate() (candidate, error) {
	if h.elector == nil || sealed.Open(h.elector).Scheduler == nil {
		return candidate{}, errors.New("the Elector is nil: make one with schedule.NewElector")
	}
	inside := sealed.Open(h.elector)
	return candidate{inside, &replica{Scheduler: inside.Scheduler}}, nil
}

// inactiveReason returns why this replica can no longer lead, or "".
func (c candidate) inactiveReason() string {
	if _, closed := c.replica.State(); closed {
		return "the Elector is closed"
	}
	return c.replica.inactiveReason()
}

// health adds the role to the response that any replica gives to a probe.
func (c candidate) health(needs []string) (code int, line string) {
	code, line = c.replica.health(needs)
	switch why := c.inactiveReason(); {
	case code == http.StatusBadRequest:
		return code, line
	case why != "":
		return http.StatusServiceUnavailable, why
	case c.Leading():
		return code, line + "; role: leader"
	}
	return code, line + "; role: standby"
}
