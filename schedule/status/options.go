package status

import (
	"net/http"

	"github.com/quorumlock/quorumlock/schedule"
)

// A PageOption changes what Page shows or allows.
type PageOption func(*page)

// WithTitle sets the service name shown in the page header and the browser tab.
func WithTitle(title string) PageOption { return func(p *page) { p.title = title } }

// WithLink adds a link to your logs or traces beside each run on a job's page. f receives the tick
// and the Identity of the replica that ran it. It returns an http, https or relative URL, or "" for
// no link. f is called concurrently, once for every run shown. A nil f adds no links.
func WithLink(f func(t schedule.Tick, replica string) string) PageOption {
	return func(p *page) { p.link = f }
}

// WithoutErrors hides the error texts of runs, which may contain secrets. The page still shows that
// a run failed, and why a node is not voting.
func WithoutErrors() PageOption { return func(p *page) { p.hideErrors = true } }

// WithActions lets visitors act on a job if allow returns true. The only action is "run": a button
// on the job's page asks for confirmation, then starts a manual run on the replica that receives
// the request, as RunNow does. The request is a POST of do=run to the job's page. Cross-site
// requests from browsers are rejected. A reverse proxy must pass the browser's Host, with its port,
// in Host or X-Forwarded-Host.
//
// allow is called concurrently: on a GET to decide whether to show the button, and again on the
// POST. With a nil allow the page stays read-only.
func WithActions(allow func(r *http.Request, action, job string) bool) PageOption {
	return func(p *page) { p.allow = allow }
}
