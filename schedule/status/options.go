package status

import (
	"net/http"

	"github.com/quorumlock/quorumlock/schedule"
)

// A PageOption changes what Page shows or allows.
type PageOption func(*page)

// WithTitle names the service in the head of the page and in the browser's tab.
func WithTitle(title string) PageOption { return func(p *page) { p.title = title } }

// WithLink puts a link to your logs or traces beside each run on a job's page. f gets the tick and
// the Identity of the replica that ran it, and returns an http, https or relative URL, or "" for no
// link. It is called concurrently, for every run that is shown. With nil there are no links.
func WithLink(f func(t schedule.Tick, replica string) string) PageOption {
	return func(p *page) { p.link = f }
}

// WithoutErrors leaves out the error texts of runs, which may hold secrets. The page still says that
// a run failed, and why a node gives no vote.
func WithoutErrors() PageOption { return func(p *page) { p.hideErrors = true } }

// WithActions lets people act on a job if allow returns true. The only action is "run": a button on
// the job's page asks first, and then runs the job once on the replica that gets the request, as
// RunNow does. It is a POST of do=run to the job's page. Requests that a browser makes for another
// site are refused. A reverse proxy must pass the browser's Host, with its port, in Host or
// X-Forwarded-Host.
//
// allow is called concurrently: for a GET, to see whether the button is shown, and again for the
// POST. With nil the page stays read-only.
func WithActions(allow func(r *http.Request, action, job string) bool) PageOption {
	return func(p *page) { p.allow = allow }
}
