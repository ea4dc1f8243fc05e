package browser

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// markupError is an error that quotes another server's HTML.
const markupError = `the bank answered: <h1 id="quoted">502 Bad Gateway</h1>`

// startGocronProgram starts a replica on Locker.NewScheduler, and serves its page. At the due time,
// one job succeeds, one fails, and one runs until it is interrupted. Reruns succeed.
func startGocronProgram(
	t *testing.T, nodes redisproc.Nodes, name string, due time.Time,
) (s gocron.Scheduler, url string) {
	client, err := redlock.New(redlock.Config{Addrs: nodes.Addrs(), Identity: name,
		NodeTimeout: 2 * time.Second, DisableRestartGuard: true, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	locker, err := schedule.NewLocker(client)
	must(t, err)
	s, err = locker.NewScheduler(gocron.WithLocation(time.UTC))
	must(t, err)
	t.Cleanup(func() {
		_ = s.Shutdown() // the test may have shut it down
		_ = client.Close()
	})
	for job, task := range map[string]any{
		"report": func() {},
		"invoices": func(ctx context.Context) error {
			if tick, _ := schedule.TickFromContext(ctx); !tick.Rerun {
				return errors.New(markupError)
			}
			return nil
		},
		"import": func(ctx context.Context) {
			if tick, _ := schedule.TickFromContext(ctx); !tick.Rerun {
				<-ctx.Done()
			}
		},
	} {
		_, err := s.NewJob(dailyAt(due), gocron.NewTask(task), gocron.WithName(job))
		must(t, err)
	}
	s.Start()
	mux := http.NewServeMux()
	mux.Handle("/jobs",
		status.ForLocker(locker).Page(status.WithTitle("shop"), status.WithControls(allowAll)))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return s, server.URL + "/jobs"
}

// awaitErrorAsText waits until the page shows markupError, which must not have become an element.
func (b tab) awaitErrorAsText() {
	b.t.Helper()
	b.awaitText(markupError)
	b.await(`document.getElementById(arg) === null`, "quoted")
}

func TestAFailedAndAnInterruptedRunOfAGocronProgramAreRerun(t *testing.T) {
	b, nodes := openTab(t), redisproc.ForTest(t, 1)
	due := time.Now().Add(5 * time.Second)
	old, url := startGocronProgram(t, nodes, "web-1", due)
	b.open(url)
	b.awaitErrorAsText()
	b.open(url + "?job=report")
	b.awaitText("Succeeded")
	b.open(url + "?job=import")
	b.awaitText("Cancel run")
	must(t, old.Shutdown())

	_, url = startGocronProgram(t, nodes, "web-2", due)
	b.open(url)
	b.awaitText("2 of 3 jobs need attention")
	b.awaitText("interrupted")
	b.awaitErrorAsText()
	b.screenshot("gocron")
	for job, why := range map[string]string{"invoices": markupError, "import": "interrupted"} {
		b.open(url + "?job=" + job)
		b.awaitText(why)
		b.screenshot("gocron-" + job)
		b.click("Rerun")
		b.awaitText("Rerun the tick of " + job)
		b.awaitText(why)
		b.click("Rerun it")
		b.awaitText("succeeded on web-2")
	}
	b.open(url)
	b.awaitText("All 3 jobs are on time")
	b.screenshot("gocron-after")
}
