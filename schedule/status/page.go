package status

import (
	"bytes"
	"cmp"
	"embed"
	"errors"
	"html/template"
	"io"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync"

	"github.com/quorumlock/quorumlock/schedule"
)

//go:embed ui
var ui embed.FS

var templates = sync.OnceValues(func() (*template.Template, error) {
	return template.New("").Funcs(template.FuncMap{"span": span, "latency": latency,
		"text": excerpt}).ParseFS(ui, "ui/*.html")
})

// fileKinds are the files of ui that browsers get. The types are not left to package mime, which goes
// by the settings of the machine.
var fileKinds = map[string]string{".css": "text/css; charset=utf-8",
	".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

const (
	contentPolicy = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; " +
		"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'self'"
	actionRun = "run"
	mostForm  = 16 << 10 // bytes
)

type page struct {
	source     *source
	title      string
	link       func(schedule.Tick, string) string
	hideErrors bool
	allow      func(r *http.Request, action, job string) bool
}

// Page returns a handler that shows people what ran where, what failed or was missed, what comes
// next, and which nodes give no vote. It has the jobs of all replicas, and is read-only unless
// WithActions is given. Its links are relative, so it works under any prefix:
//
//	mux.Handle("/jobs/", http.StripPrefix("/jobs", status.Page(s)))
//
// The page of one job is at ?job=NAME. Times are in the Scheduler's location. If no majority of the
// nodes answers within 150 ms, the page says so and shows what it knew before.
func Page(s *schedule.Scheduler, opts ...PageOption) http.Handler {
	src, err := sourceOf(s)
	p := &page{source: src}
	for _, opt := range opts {
		if opt == nil {
			err = errors.Join(err, errors.New("a PageOption is nil: leave it out"))
			continue
		}
		opt(p)
	}
	if err != nil {
		return faulty("Page", err)
	}
	return p
}

// ServeHTTP goes by the query alone. In a path, routers and proxies would rewrite job names such as
// "a//b" and "..".
func (p *page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", contentPolicy)
	w.Header().Set("Referrer-Policy", "same-origin")
	methods := []string{http.MethodGet, http.MethodHead}
	if p.allow != nil {
		methods = append(methods, http.MethodPost)
	}
	if !allowMethods(w, r, methods...) {
		return
	}
	switch query := r.URL.Query(); {
	case !isRoot(r):
		http.Error(w, "status: no such page. Mount status.Page with http.StripPrefix",
			http.StatusNotFound)
	case r.Method == http.MethodPost:
		p.act(w, r, query.Get("job"))
	case query.Has("file"):
		serveFile(w, r, query.Get("file"))
	case query.Has("job"):
		p.serveJob(w, r, query.Get("job"))
	default:
		render(w, r, http.StatusOK, "index.html",
			p.view(r).index(query.Get("view") == "day", truncate(query.Get("q"))))
	}
}

// isRoot reports whether the request is for where the page is mounted, with or without StripPrefix.
func isRoot(r *http.Request) bool {
	_, mounted, _ := strings.Cut(strings.TrimSuffix(r.Pattern, "{$}"), "/")
	return r.URL.Path == "" || r.URL.Path == "/" || r.URL.Path == "/"+mounted
}

func (p *page) view(r *http.Request) view { return view{p, p.source.lookAtAll(r.Context())} }

func (p *page) serveJob(w http.ResponseWriter, r *http.Request, name string) {
	v := p.view(r)
	if j := p.source.find(r.Context(), v.snapshot, name); j != nil {
		setup, _ := p.source.Job(name)
		d := v.detail(j, setup, r.URL.Query().Get("asked"))
		d.MayRun = j.here && v.idle == "" && p.allow != nil && p.allow(r, actionRun, name)
		render(w, r, http.StatusOK, "job.html", d)
		return
	}
	code, heading := http.StatusNotFound, "There is no such job"
	if v.stale {
		code, heading = http.StatusServiceUnavailable, "This replica does not know that job"
	}
	render(w, r, code, "notfound.html", v.frame(heading, false))
}

// act runs a job on request, and sends the browser back to its page, so that reloading repeats nothing.
func (p *page) act(w http.ResponseWriter, r *http.Request, name string) {
	r = r.WithContext(r.Context()) // a copy: the body of the caller's request is not ours to replace
	r.Body = http.MaxBytesReader(w, cmp.Or[io.ReadCloser](r.Body, http.NoBody), mostForm)
	_, here := p.source.Job(name)
	switch err := checkOrigin(r); {
	case err != nil:
		http.Error(w, "status: "+err.Error(), http.StatusForbidden)
	case r.PostFormValue("do") != actionRun:
		http.Error(w, "status: do: post the form do=run to the job's page", http.StatusBadRequest)
	case !p.allow(r, actionRun, name):
		http.Error(w, "status: you may not run this job", http.StatusForbidden)
	case !here:
		http.Error(w, "status: job: this replica has no such job", http.StatusNotFound)
	default:
		asked := p.source.Now().UnixMilli()
		if err := p.source.RunNow(name); err != nil {
			http.Error(w, "status: "+excerpt(err.Error()), http.StatusServiceUnavailable)
			return
		}
		// Not http.Redirect, which would make it absolute without knowing the prefix.
		w.Header().Set("Location", jobURL(name)+"&asked="+strconv.FormatInt(asked, 10))
		w.WriteHeader(http.StatusSeeOther)
	}
}

func jobURL(name string) string {
	return "?job=" + strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
}

func serveFile(w http.ResponseWriter, r *http.Request, name string) {
	body, err := ui.ReadFile("ui/" + name)
	kind := fileKinds[path.Ext(name)]
	if err != nil || kind == "" {
		http.Error(w, "status: no such file", http.StatusNotFound)
		return
	}
	reply{code: http.StatusOK, kind: kind, body: body, etag: etagOf(body), cache: "no-cache"}.send(w, r)
}

func render(w http.ResponseWriter, r *http.Request, code int, name string, data any) {
	var b bytes.Buffer
	t, err := templates()
	if err == nil {
		err = t.ExecuteTemplate(&b, name, data)
	}
	if err != nil {
		faulty("Page", err).ServeHTTP(w, r)
		return
	}
	reply{code: code, kind: "text/html; charset=utf-8", body: b.Bytes(),
		etag: etagOf(b.Bytes())}.send(w, r)
}
