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
	`back\slash`, "a+b c&d=e#f?%2F;", "\xff", "\xfe", "\x1b[2J\u202e", "<time ",
	strings.Repeat("x", 200)}

func allowAll(*http.Request, string, string) bool { return true }

var link = regexp.MustCompile(`(?:href|src|action)="([^"#][^"]*)"`)

func TestOddNamesAreEscapedAndLinksWorkUnderAnyPrefix(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica(markup)
		for _, name := range oddNames {
			a.add(name, minutely, takes(0, errors.New(markup+"\x1b")), schedule.WithTags(markup))
		}
		a.Start()
		f.until("00:01:10")
		page := status.Page(a.Scheduler, status.WithTitle(markup), status.WithControls(allowAll))
		mux := http.NewServeMux()
		mux.Handle("/a/b/", http.StripPrefix("/a/b", page))
		mux.Handle("/slash/", http.StripPrefix("/slash/", page))
		mux.Handle("GET /bare", page)
		for _, root := range []string{"/a/b/", "/slash/", "/bare"} {
			pages := map[string]bool{}
			for _, found := range link.FindAllStringSubmatch(get(f, mux, root).is(200).Body.String(), -1) {
				to, err := (&url.URL{Path: root}).Parse(html.UnescapeString(found[1]))
				must(f, err)
				got := get(f, mux, to.String()).is(200).lacks("<blink", "\x1b", "\u202e", "\xff", "style=")
				if name := to.Query().Get("job"); name != "" {
					got.says("All jobs " + strings.TrimSpace(safetext.Text(name)) + " every minute")
					get(f, mux, to.String()+"&do=pause").is(200).lacks("<blink", "\x1b", "\u202e", "\xff")
					pages[name] = true
				}
			}
			if len(pages) != len(oddNames) {
				f.Errorf("%s: got the pages of %d jobs, want %d", root, len(pages), len(oddNames))
			}
		}
		get(f, mux, "/a/b/?q="+url.QueryEscape(markup)).is(200).lacks("<blink")
		for _, none := range []string{"other", "b/", "?file=job.html", "?file=../page.go", "?file="} {
			get(f, mux, "/a/b/"+none).is(404)
		}
	})
}

func TestAPageIsSentAgainOnlyIfSomethingHappened(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, takes(0, nil))
		a.Start()
		page := status.Page(a.Scheduler)
		for _, target := range []string{"/", "/?view=day", "/?job=sync"} {
			time.Sleep(time.Second)
			etag := get(f, page, target).Header().Get("ETag")
			time.Sleep(10 * time.Second)
			get(f, page, target, "If-None-Match", etag).is(304).lacks("<")
			time.Sleep(time.Minute)
			get(f, page, target, "If-None-Match", etag).is(200)
		}
	})
}

func TestHandlersFollowHTTPSemantics(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.Start()
		page := status.Page(a.Scheduler)
		for _, h := range []http.Handler{page, status.Metrics(a.Scheduler), status.Health(a.Scheduler)} {
			send(f, h, "HEAD", "/", "").is(200).lacks("\n")
			send(f, h, "DELETE", "/", "").is(405)
		}
		plain := get(f, page, "/", "Accept-Encoding", "br, gzip;q=0").has("<html")
		z, err := gzip.NewReader(get(f, page, "/", "Accept-Encoding", "br, gzip").Body)
		must(f, err)
		if body, err := io.ReadAll(z); err != nil || string(body) != plain.Body.String() {
			f.Errorf("unpacked: got %q, %v, want the plain page", body, err)
		}
		plain.contains(plain.Header().Get("Content-Security-Policy"), []string{"default-src 'none'"})
	})
}

func TestNilArgumentsAreReported(t *testing.T) {
	inBubble(t, func(f *fixture) {
		for _, s := range []*schedule.Scheduler{nil, {}} {
			for _, h := range []http.Handler{status.Page(s), status.Metrics(s), status.Health(s)} {
				get(f, h, "/").is(500).says("the Scheduler is nil")
			}
		}
		s := f.replica("web-1").Scheduler
		get(f, status.Page(s, nil), "/").is(500).says("a PageOption is nil")
		get(f, status.Page(s, status.WithLink(nil), status.WithControls(nil)), "/").is(200)
	})
}

func TestAManualRunNeedsPermissionAndTheSameOrigin(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		var runs atomic.Int64
		for _, name := range []string{"open", "closed"} {
			a.add(name, nightly, func(context.Context, schedule.Tick) error { runs.Add(1); return nil })
		}
		page := status.Page(a.Scheduler,
			status.WithControls(func(_ *http.Request, action, job string) bool {
				return action == "run" && job != "closed"
			}))
		send(f, page, "POST", "/?job=open", "do=run").is(503).says("no replica started the run")
		a.Start()
		get(f, page, "/?job=open&do=run").says("Run open once, now?")
		get(f, page, "/?job=open").says("Run now")
		get(f, page, "/?job=closed").lacks("Run now")
		send(f, status.Page(a.Scheduler), "POST", "/?job=open", "do=run").is(405)
		send(f, page, "POST", "/?job=closed", "do=run").is(403)
		send(f, page, "POST", "/?job=none", "do=run").is(404)
		send(f, page, "POST", "/?job=open", "do=stop").is(400)
		send(f, page, "POST", "/?job=open", "do=run&x="+strings.Repeat("x", 1<<20)).is(400)
		send(f, page, "POST", "/?job=open", "do=run", "Sec-Fetch-Site", "cross-site").is(403)
		send(f, page, "POST", "/?job=open", "do=run", "Origin", "http://127.0.0.2").is(403)
		if time.Sleep(time.Second); runs.Load() != 0 {
			f.Errorf("got %d runs from rejected requests", runs.Load())
		}
		send(f, page, "POST", "/?job=open", "do=run", "Sec-Fetch-Site", "same-origin").is(303)
		if time.Sleep(time.Second); runs.Load() != 1 {
			f.Errorf("got %d runs, want 1", runs.Load())
		}
		a.stop()
		send(f, page, "POST", "/?job=open", "do=run").is(503)
		get(f, page, "/?job=open").is(200).says("shut down")
	})
}
