package schedule

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

func TestCheckHasTextsForACustomer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newFleet(t, 1).replica("a", 0)
		defer r.stop()
		cron := func(text string, opts ...JobOption) Job {
			return Job{Name: "job", When: gocron.CronJob(text, false), Options: opts}
		}
		monthly := func(day int) Job {
			return Job{Name: "job", When: gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(day),
				gocron.NewAtTimes(gocron.NewAtTime(9, 0, 0)))}
		}
		for zone, j := range map[string]Job{"JST": cron("TZ=Asia/Tokyo 0 9 31 * *"), "UTC": monthly(31)} {
			got, err := r.Check(j, 2)
			if err != nil || got.Next[1].Format("01-02 15 MST") != "03-31 09 "+zone ||
				!strings.HasPrefix(got.Description, "every month on day 31 at 09:00") ||
				!strings.Contains(fmt.Sprint(got.Warnings), "skips day 31 in February") {
				t.Errorf("day 31 in %s: got %+v, %v", zone, got, err)
			}
		}
		for want, j := range map[string]Job{
			`write "0 9 * * 1-5"`:   cron("0 9 * * 1–5"),
			"day of the week":       cron("0 0 9 * * *"),
			"such as Europe/Berlin": cron("@daily", WithZone(nil)),
			"the limit is 4096":     cron(strings.Repeat("1,", 3000)),
			"from -1 to -31":        monthly(32),
			"":                      cron("@daily", WithAttempts(-1)), // the program's mistake
		} {
			_, err := r.Check(j, 1)
			input, ok := errors.AsType[*InputError](err)
			if !errors.Is(err, redlock.ErrInvalid) || ok != (want != "") ||
				(ok && (!strings.HasSuffix(input.Reason, want) || strings.Contains(input.Reason, "redlock"))) {
				t.Errorf("got %v (%#v), want a reason that ends with %q", err, input, want)
			}
		}
	})
}

func TestLocalIsTheScheduledTimeInTheJobsZone(t *testing.T) {
	t.Parallel()
	for crontab, want := range map[string]string{
		"0 20 L * *":                    "1999-12-31 20:00:00 -0500 EST",
		"TZ=America/Chicago 0 19 * * *": "1999-12-31 19:00:00 -0600 CST",
		"TZ=UTC 0 1 * * *":              "2000-01-01 01:00:00 +0000 UTC",
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(59 * time.Minute)
			r := newFleet(t, 1).replica("a", 0, WithLocation(time.FixedZone("EST", -5*3600)))
			defer r.stop()
			ran := make(chan Tick, 1)
			if _, err := r.Add("job", gocron.CronJob(crontab, false),
				func(_ context.Context, tick Tick) error { ran <- tick; return nil },
				WithSpread(time.Minute)); err != nil {
				t.Fatal(err)
			}
			r.Start()
			tick := <-ran
			if tick.Local().String() != want || tick.At.Second() == 0 || tick.At.Location() != time.UTC {
				t.Errorf("%q: got %v for %v, want %s", crontab, tick.Local(), tick.At, want)
			}
			time.Sleep(time.Second)
			if record, err := Why(t.Context(), r.client, "job", tick.At); record.Tick != tick {
				t.Errorf("%q: the history has %+v, %v, want %+v", crontab, record.Tick, err, tick)
			}
			manual, err := Trigger(t.Context(), r.client, "job")
			if err != nil || manual != <-ran || !manual.Local().Equal(manual.At) {
				t.Errorf("%q: the manual run is at %v, %v, want %v", crontab, manual.Local(), err, manual.At)
			}
		})
	}
}
