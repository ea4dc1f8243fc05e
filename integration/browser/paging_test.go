package browser

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestPagesOfManyJobsSurviveRefreshesAndFollowTheSearch(t *testing.T) {
	b := openTab(t)
	client, err := redlocktest.Start(t, 3).Client(redlock.Config{Identity: "web-1"})
	must(t, err)
	s := scheduler(t, client)
	add := func(name, crontab string) {
		_, err := s.Add(name, gocron.CronJob(crontab, true),
			func(context.Context, schedule.Tick) error { return errors.New("no such account") })
		must(t, err)
	}
	for i := range 100 {
		if name := fmt.Sprintf("tenant-%03d", i); i < 70 {
			add(name, "0 0 0 29 2 *")
		} else {
			add(name, "*/2 * * * * *")
		}
	}
	s.Start()
	server := httptest.NewServer(http.StripPrefix("/ops/jobs", status.Page(s)))
	defer server.Close()
	b.open(server.URL + "/ops/jobs/")
	b.awaitText("30 of 100 jobs need attention")
	b.screenshot("many-jobs")
	b.click("Next")
	b.awaitText("Jobs 41 to 80 of 100")
	add("tenant-100", "0 0 0 29 2 *")
	b.awaitText("Jobs 41 to 80 of 101")
	b.press('/', '-', '0')
	b.awaitText("Jobs 1 to 40 of 100")
}
