package cli

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

func TestHistoryShowsARetryAndTheWaitingTicksThatDropCloses(t *testing.T) {
	withService(t, func(s *service) {
		add := func() {
			_, err := s.scheduler.Add("mail", gocron.CronJob("*/10 * * * *", false), report,
				schedule.WithCatchUp(5, time.Hour), schedule.WithRetry(1, time.Hour))
			s.must(err)
		}
		add()
		synctest.Sleep(time.Minute)
		s.must(s.scheduler.Remove("mail"))
		synctest.Sleep(30 * time.Minute)
		add()
		synctest.Sleep(time.Minute)
		const retry = "retrying on web-1; retry 1 at 2000-01-01 01:3"
		s.call("history", "mail").want(s.T, exitOK, retry, "after the error: disk full",
			"waiting for its catch-up run", "wait for a catch-up run: 2,", "quorumlock drop mail")
		s.wantJSON(exitOK, []string{"history", "mail"}, `"waiting":true`, `"error":"disk full"`,
			`"failed_calls":1,"next_retry":"2000-01-01T01:3`)
		s.call("why", "mail", "00:20").want(s.T, exitOK, "waiting for its catch-up run")
		s.wantJSON(exitOK, []string{"drop", "mail"},
			`"dropped":["2000-01-01T00:20:00.000Z","2000-01-01T00:30:00.000Z"]`)
		s.call("why", "mail", "00:20").want(s.T, exitOK, "dropped by ")
		s.call("drop", "mail").want(s.T, exitOK, "no tick waits", "quorumlock pause mail")
	})
}
