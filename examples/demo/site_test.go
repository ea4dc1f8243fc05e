package main

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// manualDemo starts a demo with buttons, one node and the named replicas.
func manualDemo(t *testing.T, replicas ...string) (*cluster, *buttons, http.Handler) {
	if len(replicas) > 0 {
		long.Processes(t)
	}
	s, err := newCluster(options{nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	for _, name := range replicas {
		if err := s.start(name); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.awaitReady(t.Context(), len(replicas)); err != nil {
		t.Fatal(err)
	}
	b := newButtons(s)
	t.Cleanup(b.close)
	return s, b, site(newFeed(s), b, true)
}

func ask(site http.Handler, method, target string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	site.ServeHTTP(w, httptest.NewRequest(method, target, nil))
	return w
}

// pause posts the page's form as a browser does over plain HTTP, and returns the status code.
func pause(site http.Handler, job string) int {
	r := httptest.NewRequest("POST", "http://127.0.0.1/jobs/?job="+job, strings.NewReader("do=pause"))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Origin", "http://127.0.0.1")
	w := httptest.NewRecorder()
	site.ServeHTTP(w, r)
	return w.Code
}

func TestThePageOutlivesAReplica(t *testing.T) {
	t.Parallel()
	s, _, site := manualDemo(t, "web-1", "web-2")
	first := s.running()[0]
	if err := first.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	<-first.gone
	s.setState(first, "running") // as in the moment before its death is noticed
	awaitPage(t, s, site, "the jobs and the node, and that accepts a pause", func(got string) bool {
		return strings.Contains(got, prices.name) && strings.Contains(got, s.addrs[0]) &&
			pause(site, prices.name) == http.StatusSeeOther
	})
}

// awaitPage polls the page until it matches. A starved demo really misses ticks, and its page says
// so. The timeout therefore counts from the last delay that the replicas measured.
func awaitPage(t *testing.T, s *cluster, site http.Handler, want string, match func(string) bool) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		got := ask(site, "GET", "/jobs/").Body.String()
		if match(got) {
			return
		}
		since := began
		if slow := s.verdict().slow; len(slow) > 0 {
			since = slow[len(slow)-1].to
		}
		if min(time.Since(since), time.Since(began)) > time.Minute || time.Since(began) > 8*time.Minute {
			t.Fatalf("want a page with %s, got warnings %q in\n%s", want, warning.FindAllString(got, -1), got)
		}
	}
}

// warning matches what the page adds for a failure: a note under a node, a notice, a job in the
// list at the top, the alarm icon.
var warning = regexp.MustCompile(
	`</span><small>.*|class="notice".*|<li><i class="marker .*|file=alert.svg`)

// incident matches the line about ticks that were missed or lost within the last hour.
var incident = regexp.MustCompile(`<li><i class="marker .*href="\?ticks=(missed|lost)&.*`)

// The test retries, because a busy machine can make a node seem slow for a moment. A warning that
// the demo's setup causes would persist. So does an incident, which is expected only if the
// replica has measured a delay.
func TestThePageOfAHealthyDemoHasNoWarning(t *testing.T) {
	t.Parallel()
	s, _, site := manualDemo(t, "web-1")
	const healthy = "All 3 jobs are on time" // those of NewScheduler
	awaitPage(t, s, site, healthy+" and no warning", func(got string) bool {
		headline := healthy
		if wasStarved := len(s.verdict().slow) > 0; wasStarved && incident.MatchString(got) {
			headline = "Some earlier ticks did not succeed"
			got = incident.ReplaceAllString(got, "")
		}
		return strings.Contains(got, headline) && !warning.MatchString(got) &&
			!strings.Contains(got, "guard")
	})
}

func TestWithoutReplicasThePageReloads(t *testing.T) {
	t.Parallel()
	_, _, site := manualDemo(t)
	if got := ask(site, "GET", "/jobs/"); got.Code != 503 || got.Header().Get("Refresh") == "" {
		t.Errorf("got %d, %v; want 503 with Refresh", got.Code, got.Header())
	}
}

func TestAButtonStopsANodeUntilTheEnd(t *testing.T) {
	t.Parallel()
	s, b, site := manualDemo(t)
	press := func(what, want string) {
		t.Helper()
		if got := ask(site, "POST", "/fault?do="+what).Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	press("nonsense", "do: use")
	press("kill", "one replica has to serve")
	press(s.addrs[0], "is down")
	b.close()
	press(s.addrs[0], "over")
	if len(s.faults) != 1 || s.faults[0].to.IsZero() || !s.up[0] {
		t.Errorf("faults %v, up %v; want one that has ended", s.faults, s.up)
	}
}
