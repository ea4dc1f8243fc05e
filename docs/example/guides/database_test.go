package guides

import (
	"context"
	"database/sql"
	"log"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// This function is only compiled. The rest of the page's code is in integration/reports, which has
// an SQL driver.
func _(db *sql.DB, client *redlock.Client, sendReport func(context.Context, string) error) {
	source := func(ctx context.Context, _ ...string) (jobs []schedule.Job, err error) {
		rows, err := db.QueryContext(ctx, `SELECT id, crontab, zone, since FROM reports`)
		if err != nil {
			return nil, err
		}
		defer rows.Close()
		for rows.Next() {
			var id, crontab, zoneName string
			var since time.Time
			if err := rows.Scan(&id, &crontab, &zoneName, &since); err != nil {
				return nil, err
			}
			zone, _ := time.LoadLocation(zoneName) // a nil zone makes only this job invalid
			jobs = append(jobs, schedule.Job{
				Name: "report:" + id, When: gocron.CronJob(crontab, false), Since: since,
				Run:     func(ctx context.Context, _ schedule.Tick) error { return sendReport(ctx, id) },
				Options: []schedule.JobOption{schedule.WithZone(zone)},
			})
		}
		return jobs, rows.Err()
	}
	scheduler, err := schedule.New(client, schedule.WithSource(source, 20*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	scheduler.Start()
}

func TestAJobFromASourceRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := newClient(t, redlocktest.Start(t, 1))
		ticks := make(chan time.Time, 1)
		job := schedule.Job{Name: "report:1", When: gocron.CronJob("5 0 * * *", false),
			Run: func(_ context.Context, tick schedule.Tick) error { ticks <- tick.At; return nil }}

		source := func(context.Context, ...string) ([]schedule.Job, error) {
			return []schedule.Job{job}, nil
		}
		scheduler, err := schedule.New(client, schedule.WithSource(source, time.Minute))
		must(t, err)
		scheduler.Start()
		defer scheduler.Shutdown(t.Context())
		time.Sleep(10 * time.Minute) // virtual time, from midnight UTC

		if len(ticks) != 1 {
			t.Errorf("got %d runs, want 1", len(ticks))
		}
	})
}
