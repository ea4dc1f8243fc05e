package status_test

import (
	"compress/gzip"
	"context"
	"errors"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

const markup = `"'><blink>`

var oddNames = []string{"a/b", "a//b/", ".", "..", "style.css", "größe 日本", markup, "two\nlines",
	`back\slash`, "a+b c&d=e#f?%2F;", "\xff", "\xfe", "\x1b[2J\u202e", "<time ", strings.Repeat("x", 200)}

func anybody(*http.Request, string, string) bool { return true }

var link = regexp.MustCompile(`(?:href|src|action)="([^"#][^"]*)"`)

func TestOddNamesStayTextAndAllLinksWorkHoweverItIsMounted(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica(markup)
		for _, name := range oddNames {
			a.add(name, minutely, takes(0, errors.New(markup+"\x1b")), schedule.WithTags(markup))
		}
		a.Start()
		r.until("00:01:10")
		page := status.Page(a.Scheduler, status.WithTitle(markup), status.WithActions(anybody))
		mux := http.NewServeMux()
		mux.Handle("/a/b/", http.StripPrefix("/a/b", page))
		mux.Handle("/slash/", http.StripPrefix("/slash/", page))
		mux.Handle("GET /bare", page)
		for _, root := range []string{"/a/b/", "/slash/", "/bare"} {
			pages := map[string]bool{}
			for _, found := range link.FindAllStringSubmatch(get(r, mux, root).is(200).Body.String(), -1) {
				to, err := (&url.URL{Path: root}).Parse(html.UnescapeString(found[1]))
				must(r, err)
				got := get(r, mux, to.String()).is(200).lacks("<blink", "\x1b", "\u202e", "\xff", "style=")
				if name := to.Query().Get("job"); name != "" {
					got.says("All jobs " + strings.TrimSpace(safetext.Text(name)) + " every minute")
					pages[name] = true
				}
			}
			if len(pages) != len(oddNames) {
				r.Errorf("%s: got the pages of %d jobs, want %d", root, len(pages), len(oddNames))
			}
		}
		get(r, mux, "/a/b/?q="+url.QueryEscape(markup)).is(200).lacks("<blink")
		for _, none := range []string{"other", "b/", "?file=job.html", "?file=../page.go", "?file="} {
			get(r, mux, "/a/b/"+none).is(404)
		}
	})
}

func TestAPageIsSentAgainOnlyIfSomethingHappened(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.add("sync", minutely, takes(0, nil))
		a.Start()
		page := status.Page(a.Scheduler)
		for _, target := range []string{"/", "/?view=day", "/?job=sync"} {
			time.Sleep(time.Second)
			etag := get(r, page, target).Header().Get("ETag")
			time.Sleep(10 * time.Second)
			get(r, page, target, "If-None-Match", etag).is(304).lacks("<")
			time.Sleep(time.Minute)
			get(r, page, target, "If-None-Match", etag).is(200)
		}
	})
}

func TestHandlersKeepToHTTP(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.Start()
		page := status.Page(a.Scheduler)
		for _, h := range []http.Handler{page, status.Metrics(a.Scheduler), status.Health(a.Scheduler)} {
			send(r, h, "HEAD", "/", "").is(200).lacks("\n")
			send(r, h, "DELETE", "/", "").is(405)
		}
		plain := get(r, page, "/", "Accept-Encoding", "br, gzip;q=0").has("<html")
		z, err := gzip.NewReader(get(r, page, "/", "Accept-Encoding", "br, gzip").Body)
		must(r, err)
		if body, err := io.ReadAll(z); err != nil || string(body) != plain.Body.String() {
			r.Errorf("unpacked: got %q, %v, want the plain page", body, err)
		}
		plain.contains(plain.Header().Get("Content-Security-Policy"), []string{"default-src 'none'"})
	})
}

func TestNilArgumentsAreNamed(t *testing.T) {
	inBubble(t, func(r *rig) {
		for _, s := range []*schedule.Scheduler{nil, {}} {
			for _, h := range []http.Handler{status.Page(s), status.Metrics(s), status.Health(s)} {
				get(r, h, "/").is(500).says("the Scheduler is nil")
			}
		}
		s := r.replica("web-1").Scheduler
		get(r, status.Page(s, nil), "/").is(500).says("a PageOption is nil")
		get(r, status.Page(s, status.WithLink(nil), status.WithActions(nil)), "/").is(200)
	})
}

func TestAJobRunsOnRequestOnlyIfAllowedAndFromThisSite(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		var runs atomic.Int64
		for _, name := range []string{"open", "closed"} {
			a.add(name, nightly, func(context.Context, schedule.Tick) error { runs.Add(1); return nil })
		}
		page := status.Page(a.Scheduler, status.WithActions(func(_ *http.Request, action, job string) bool {
			return action == "run" && job != "closed"
		}))
		send(r, page, "POST", "/?job=open", "do=run").is(503).says("not started")
		a.Start()
		get(r, page, "/?job=open&do=run").says("Run now")
		get(r, page, "/?job=closed").lacks("Run now")
		send(r, status.Page(a.Scheduler), "POST", "/?job=open", "do=run").is(405)
		send(r, page, "POST", "/?job=closed", "do=run").is(403)
		send(r, page, "POST", "/?job=none", "do=run").is(404)
		send(r, page, "POST", "/?job=open", "do=pause").is(400)
		send(r, page, "POST", "/?job=open", "do=run&x="+strings.Repeat("x", 1<<20)).is(400)
		send(r, page, "POST", "/?job=open", "do=run", "Sec-Fetch-Site", "cross-site").is(403)
		send(r, page, "POST", "/?job=open", "do=run", "Origin", "http://127.0.0.2").is(403)
		if time.Sleep(time.Second); runs.Load() != 0 {
			r.Errorf("got %d runs of refused requests", runs.Load())
		}
		send(r, page, "POST", "/?job=open", "do=run", "Sec-Fetch-Site", "same-origin").is(303)
		if time.Sleep(time.Second); runs.Load() != 1 {
			r.Errorf("got %d runs, want 1", runs.Load())
		}
		a.stop()
		send(r, page, "POST", "/?job=open", "do=run").is(503)
		get(r, page, "/?job=open").is(200).says("shut down").lacks("Run now")
	})
}

func TestWhoAsksForARunSeesHowItWent(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.add("sync", nightly, takes(50*time.Second, nil))
		a.Start()
		page := status.Page(a.Scheduler, status.WithActions(anybody))
		ask := func() string {
			defer time.Sleep(5 * time.Second)
			return "/" + send(r, page, "POST", "/?job=sync", "do=run").is(303).Header().Get("Location")
		}
		first := ask()
		get(r, page, first).says("The job is running here")
		get(r, page, ask()).says("did not start. The previous run was still in progress")
		time.Sleep(time.Minute)
		get(r, page, first).says("requested at 00:00:01 succeeded on web-1, took 50 s")
		r.freeze(2)
		last := ask()
		time.Sleep(time.Minute)
		get(r, page, last).says("did not start", "node-0:6379")
	})
}
