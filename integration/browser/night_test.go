package browser

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// TestScreenshotsOfABadNight lets real schedulers live through a day and a night in virtual time,
// and shows the browser what their page answered.
func TestScreenshotsOfABadNight(t *testing.T) {
	b := openTab(t).withoutScripts()
	answers := recording{}
	synctest.Test(t, func(t *testing.T) { badNight(t, answers) })
	server := httptest.NewServer(answers)
	defer server.Close()
	for _, shot := range []struct{ name, target, says string }{
		{"healthy", "/evening/", "All 8 jobs are on time"},
		{"index", "/morning/", "invoices missed its tick at 03:00"},
		{"day", "/morning/?view=day", "3 of 8 jobs need attention"},
		{"job", "/morning/?job=sync-crm", "503 Service Unavailable"},
	} {
		b.open(server.URL + shot.target)
		b.awaitText(shot.says)
		b.shoot(shot.name)
	}
}

// A recording serves again what a page has answered.
type recording map[string]*httptest.ResponseRecorder

func (all recording) take(prefix string, s *schedule.Scheduler) {
	page := http.StripPrefix(prefix, status.Page(s, status.WithTitle("billing"), status.WithActions(anybody),
		status.WithLink(func(_ schedule.Tick, replica string) string { return "/logs/" + replica })))
	for _, query := range []string{"", "?view=day", "?job=sync-crm", "?file=style.css"} {
		all[prefix+query] = httptest.NewRecorder()
		page.ServeHTTP(all[prefix+query], httptest.NewRequest(http.MethodGet, prefix+query, nil))
	}
}

func (all recording) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if answer := all[r.RequestURI]; answer != nil {
		maps.Copy(w.Header(), answer.Header())
		_, _ = w.Write(answer.Body.Bytes())
	}
}

// at is a time in January 2000, when virtual time begins.
func at(day, hour, minute int) time.Time {
	return time.Date(2000, 1, day, hour, minute, 0, 0, time.UTC)
}

// badNight has an outage at 03:00, a deploy, a job that fails, one that hangs, and a node that restarts.
func badNight(t *testing.T, answers recording) {
	until := func(moment time.Time) { time.Sleep(time.Until(moment)) }
	nodes := redlocktest.Start(t, 5)
	for i, n := range nodes.Nodes() {
		n.Delay(time.Duration(4+i) * 100 * time.Microsecond)
	}
	old := []*schedule.Scheduler{billing(t, nodes, "web-6c9d-h2vq8"), billing(t, nodes, "web-6c9d-l9dzt")}
	until(at(1, 21, 7))
	answers.take("/evening/", old[0])
	until(at(2, 2, 58))
	for _, n := range nodes.Nodes()[:3] {
		n.Cut()
	}
	until(at(2, 3, 3))
	for _, n := range nodes.Nodes() {
		n.Heal()
	}
	until(at(2, 5, 7))
	s := billing(t, nodes, "web-7f4b-m7t8z")
	billing(t, nodes, "web-7f4b-p5r2w")
	must(t, errors.Join(old[0].Shutdown(t.Context()), old[1].Shutdown(t.Context())))
	until(at(2, 7, 57))
	nodes.Node(3).Stop()
	nodes.Node(3).StartEmpty()
	time.Sleep(3 * time.Second)
	answers.take("/morning/", s)
}

// billing starts a replica of a service with eight jobs.
func billing(t *testing.T, nodes *redlocktest.Quorum, name string) *schedule.Scheduler {
	client, err := nodes.Client(redlock.Config{Identity: name})
	must(t, err)
	s := scheduler(t, client)
	for job, crontab := range map[string]string{"archive": "30 1 * * *", "bank-statements": "0 * * * *",
		"close-sessions": "*/5 * * * *", "fraud-scores": "*/30 * * * *", "import-rates": "*/10 * * * *",
		"invoices": "0 3 * * *", "mail-outbox": "*/15 * * * *", "sync-crm": "*/10 * * * *"} {
		_, err := s.Add(job, gocron.CronJob(crontab, false), work, schedule.WithHistory(40))
		must(t, err)
	}
	s.Start()
	return s
}

func work(ctx context.Context, t schedule.Tick) error {
	time.Sleep(time.Second + rand.N(3*time.Second))
	switch {
	case t.Job == "sync-crm" && t.At.After(at(2, 7, 15)):
		return errors.New("POST /contacts/batch: 503 Service Unavailable")
	case t.Job == "import-rates" && t.At.Equal(at(2, 7, 30)):
		<-ctx.Done()
	}
	return nil
}
