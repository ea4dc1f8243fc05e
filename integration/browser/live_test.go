package browser

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/go-rod/rod/lib/input"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

const oddName = `../a b/<i>"größe"&?#`

func allowAll(*http.Request, string, string) bool { return true }

func scheduler(t *testing.T, client *redlock.Client, opts ...schedule.Option) *schedule.Scheduler {
	s, err := schedule.New(client, opts...)
	must(t, err)
	t.Cleanup(func() {
		_ = s.Shutdown(t.Context()) // the context has ended, so Shutdown cancels the runs
		_ = client.Close()
	})
	return s
}

// A service serves the status page, backed by three real nodes. Its two jobs are never due during a
// test.
type service struct {
	*schedule.Scheduler
	nodes redisproc.Nodes
	url   string
	posts atomic.Int64
	down  atomic.Bool
}

func startService(t *testing.T, opts ...schedule.Option) *service {
	v := &service{nodes: redisproc.ForTest(t, 3)}
	client, err := redlock.New(redlock.Config{Addrs: v.nodes.Addrs(), Identity: "web-1",
		NodeTimeout: 2 * time.Second, DisableRestartGuard: true, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	v.Scheduler = scheduler(t, client, opts...)
	tomorrow := gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(time.Now().Add(24 * time.Hour)))
	for _, name := range []string{"report", oddName} {
		_, err := v.Add(name, tomorrow, func(context.Context, schedule.Tick) error { return nil })
		must(t, err)
	}
	v.Start()
	page := http.StripPrefix("/ops/jobs", status.Page(v.Scheduler, status.WithControls(allowAll)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			v.posts.Add(1)
		}
		if v.down.Load() {
			http.Error(w, "down", http.StatusBadGateway)
			return
		}
		page.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	v.url = server.URL + "/ops/jobs/"
	return v
}

func TestAJobIsFoundAndRunByKeyboardWithoutJavaScript(t *testing.T) {
	v, b := startService(t), openTab(t).withoutScripts()
	b.open(v.url)
	b.tabTo("Find a job")
	b.press('g', 'r', input.Enter)
	b.await(`document.querySelectorAll(".jobs tbody tr").length === arg`, 1)
	b.tabTo(oddName)
	b.press(input.Enter)
	b.awaitText("Configuration")
	b.tabTo("Run now")
	b.press(input.Enter)
	b.awaitText("once, now?")
	b.screenshot("question")
	b.tabTo("Go back")
	b.press(input.Enter)
	b.awaitText("Configuration")
	b.tabTo("Run now")
	b.press(input.Enter)
	b.awaitText("once, now?")
	b.tabTo("Run it")
	b.press(input.Enter)
	b.awaitText("The manual run requested")
	if got := v.posts.Load(); got != 1 {
		t.Errorf("got %d requests for a run, want only the one that was confirmed", got)
	}
}

func TestThePageKeepsItselfUpToDate(t *testing.T) {
	v, b := startService(t), openTab(t)
	b.open(v.url)
	b.await(`performance.getEntriesByType("resource").some((r) => r.responseStatus === arg)`, 304)
	b.press('/', 'z')
	b.awaitText("No job has that name")
	b.press(input.Backspace)
	b.awaitNoText("No job has that name")

	b.tabTo("report")
	long := strings.Repeat("long", 30)
	_, err := v.Add(long, gocron.DurationJob(time.Second), func(context.Context, schedule.Tick) error {
		return errors.New("<b>" + long)
	})
	must(t, err)
	b.awaitText("<b>" + long)
	if got := b.focused(); got != "report" {
		t.Errorf("after an update the focus is on %q, want it to stay on report", got)
	}

	must(t, errors.Join(v.nodes[0].Freeze(), v.nodes[1].Kill()))
	b.awaitText("No quorum")
	b.screenshot("outage")
	must(t, v.nodes[0].Thaw())
	b.awaitText("2 of 3 nodes vote")

	v.down.Store(true)
	b.awaitText("No answer since")
	v.down.Store(false)
	b.awaitNoText("No answer since")

	b.open(v.url + "?job=report")
	b.tabTo("Run now")
	b.press(input.Enter)
	b.click("Run it")
	b.awaitText("succeeded on web-1")
}
