package status

import (
	"bytes"
	"embed"
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/inspect"
	"github.com/quorumlock/quorumlock/schedule/status/internal/command"
)

//go:embed ui
var ui embed.FS

var templates = sync.OnceValues(func() (*template.Template, error) {
	return template.New("").Funcs(template.FuncMap{"duration": formatDuration,
		"latency": formatLatency, "text": excerpt}).ParseFS(ui, "ui/*.html")
})

// contentTypes lists the kinds of files in ui that are served. Package mime is not used, because
// its results depend on the machine's settings.
var contentTypes = map[string]string{".css": "text/css; charset=utf-8",
	".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

const contentPolicy = "default-src 'none'; style-src 'self'; script-src 'self'; " +
	"img-src 'self' data:; connect-src 'self'; form-action 'self'; base-uri 'none'; " +
	"frame-ancestors 'self'"

type page struct {
	replica    *replica
	title      string
	link       func(schedule.Tick, string) string
	hideErrors bool

	allowControl func(r *http.Request, action, job string) bool // of WithControls, or nil
}

// Page returns a handler for a web page of the jobs, their ticks on all replicas, and the nodes. It
// is read-only without [WithControls]. It works under any path and without JavaScript, and loads
// nothing from other hosts. ?q=WORDS searches names and tags, and ?job=NAME shows one job. Times
// are in the Scheduler's location.
//
// If no majority of the nodes answers within 150 ms, the page says so and shows the last known
// state. Open the page of the replica concerned for:
//
//   - its queue for slots, and its errors from the source;
//   - failures of jobs that this replica lacks, of which the page checks only 64;
//   - a hanging run of a job with WithHistory(0) or OverlapAllow;
//   - a failure that the nodes have lost with their data. Only a manual run can repeat that work.
func Page(s *schedule.Scheduler, opts ...PageOption) http.Handler {
	replica, err := replicaOf(s)
	return newPage(replica, err, opts)
}

// newPage returns the handler for a replica, or one that responds with err.
func newPage(replica *replica, err error, opts []PageOption) http.Handler {
	p := &page{replica: replica}
	if err := errors.Join(err, p.apply(opts)); err != nil {
		return errorHandler("Page", err)
	}
	return p
}

func (p *page) apply(opts []PageOption) (err error) {
	for _, opt := range opts {
		if opt == nil {
			err = errors.Join(err, errors.New("a PageOption is nil: remove it"))
			continue
		}
		opt(p)
	}
	return err
}

// ServeHTTP routes by the query string only. In a path, routers and proxies would rewrite job names
// such as "a//b" and "..".
func (p *page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	methods := []string{http.MethodGet, http.MethodHead}
	if !p.isReadOnly() {
		methods = append(methods, http.MethodPost)
	}
	if !allowPageRequest(w, r, methods...) {
		return
	}
	switch query := r.URL.Query(); {
	case r.Method == http.MethodPost:
		p.serveAction(w, r, query.Get("job"))
	case query.Has("file"):
		serveFile(w, r, query.Get("file"))
	case query.Get("did") == command.Forget && !p.isReadOnly():
		render(w, r, http.StatusOK, "dialog.html", p.view(r).forgotten())
	case query.Has("ticks"):
		p.serveIncident(w, r)
	case query.Has("job"):
		p.serveJob(w, r, query.Get("job"))
	default:
		render(w, r, http.StatusOK, "index.html", p.view(r).index())
	}
}

// allowPageRequest sets the headers of a page, and reports whether the request has the page's path
// and one of the methods. If not, it responds with an error.
func allowPageRequest(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	w.Header().Set("Content-Security-Policy", contentPolicy)
	w.Header().Set("Referrer-Policy", "same-origin")
	if !allowMethods(w, r, methods...) {
		return false
	}
	if !isRoot(r) {
		http.Error(w, "status: no such page. Mount status.Page with http.StripPrefix",
			http.StatusNotFound)
		return false
	}
	return true
}

// isRoot reports whether the request is for the page's mount point, with or without StripPrefix.
func isRoot(r *http.Request) bool {
	_, mounted, _ := strings.Cut(strings.TrimSuffix(r.Pattern, "{$}"), "/")
	return r.URL.Path == "" || r.URL.Path == "/" || r.URL.Path == "/"+mounted
}

func (p *page) view(r *http.Request) view {
	return view{page: p, snapshot: p.replica.fullSnapshot(r.Context()),
		listState: parseListState(r.URL.Query())}
}

func (p *page) serveJob(w http.ResponseWriter, r *http.Request, name string) {
	query := r.URL.Query()
	v := view{page: p, snapshot: p.replica.jobSnapshot(r.Context(), name),
		listState: parseListState(query)}
	if p.isReadOnly() {
		query = nil
	}
	// Before and after an action, the visitor must not see a cached history. With thousands of jobs,
	// the cached one may also be old.
	fresh := query.Has("do") || query.Has("did") || inspect.KeepsLonger(len(v.jobs))
	j := p.replica.find(r.Context(), v.snapshot, name, fresh)
	switch {
	case j == nil && v.invalidRow(name) != nil:
		d := v.dialog(name, excerpt(name))
		d.Back = button{"All jobs", v.listURL()}
		d.Facts = []*message{v.invalidRow(name)}
		render(w, r, http.StatusNotFound, "dialog.html", d)
	case j == nil && v.stale:
		render(w, r, http.StatusServiceUnavailable, "notfound.html",
			v.layout("This replica does not know that job"))
	case j == nil:
		render(w, r, http.StatusNotFound, "notfound.html", v.layout("There is no such job"))
	case query.Has("do"):
		p.serveConfirmation(w, r, v.about(j), j)
	default:
		config, _ := p.replica.Job(name)
		v = v.about(j)
		d := v.detail(j, config, func(action string) bool { return p.allows(r, action, name) })
		d.Result = v.result(j, query)
		render(w, r, http.StatusOK, "job.html", d)
	}
}

func queryEscape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

func serveFile(w http.ResponseWriter, r *http.Request, name string) {
	body, err := ui.ReadFile("ui/" + name)
	kind := contentTypes[path.Ext(name)]
	if err != nil || kind == "" {
		http.Error(w, "status: no such file", http.StatusNotFound)
		return
	}
	response{code: http.StatusOK, contentType: kind, body: body, etag: etagOf(body),
		cacheControl: "no-cache"}.send(w, r)
}

func render(w http.ResponseWriter, r *http.Request, code int, name string, data any) {
	var b bytes.Buffer
	t, err := templates()
	if err == nil {
		err = t.ExecuteTemplate(&b, name, data)
	}
	if err != nil {
		errorHandler("Page", err).ServeHTTP(w, r)
		return
	}
	response{code: code, contentType: "text/html; charset=utf-8", body: b.Bytes(),
		etag: etagOf(b.Bytes())}.send(w, r)
}
