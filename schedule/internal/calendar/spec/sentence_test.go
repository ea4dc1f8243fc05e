package spec

import (
	"errors"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

func TestASentenceSaysWhatACrontabDoes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0 9 * * mon-fri\n":       "every week on Monday to Friday at 09:00",
		"0 9 * * MON-SUN":         "every day at 09:00",
		"0 9 15 * 0-6":            "every day at 09:00",
		"30 0 9,17 ? * SAT-SUN":   "every week on Saturday and Sunday at 09:00:30 and 17:00:30",
		"0 9 lw * *":              "every month on the last weekday at 09:00",
		"0 9 1-7,L * *":           "every month on day 1 to day 7 and the last day at 09:00",
		"0 9 L-2 * *":             "every month on day 3 from the end at 09:00",
		"0 9 15W * *":             "every month on the weekday nearest to day 15 at 09:00",
		"0 9 * * TUE#2,FRIL":      "every month on the second Tuesday and the last Friday at 09:00",
		"0 9 13 * FRI":            "every month on day 13 and also on every Friday at 09:00",
		"0 9 * 6-8 *":             "every day in June to August at 09:00",
		"@yearly":                 "every year in January on day 1 at 00:00",
		"@hourly":                 "every hour",
		"@every 90m":              "every 90 minutes",
		"*/45 * * * *":            "every hour at minute 0 and 45",
		"*/10 * * * * *":          "every 10 seconds",
		"5 */2 * * * *":           "every 2 minutes at second 5",
		"*/15 9-17 * * 1-5":       "every 15 minutes from 09:00 to 17:45, on Monday to Friday",
		"0 9-17,22 * * *":         "every hour from 09:00 to 17:00 and at 22:00",
		"TZ=Asia/Tokyo 0 9 * * *": "every day at 09:00, Asia/Tokyo",
		"TZ= 0 9 * * *":           "every day at 09:00",
	} {
		if s, err := specOfCrontab(text); err != nil || s.Sentence() != want {
			t.Errorf("%q: got %q, %v, want %q", text, s.Sentence(), err, want)
		}
	}
}

func TestASentenceHasDatesInTheJobsZone(t *testing.T) {
	t.Parallel()
	at := time.Date(2040, 1, 31, 20, 0, 0, 0, time.UTC)
	for want, when := range map[string]gocron.JobDefinition{
		"once, on":         gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at)),
		"every hour, from": gocron.DurationJob(time.Hour),
	} {
		want += " 1 February 2040 at 05:00 JST"
		s, err := New(when, time.FixedZone("JST", 9*3600), dialectNow, Bounds{StartAt: at})
		if err != nil || s.Sentence() != want {
			t.Errorf("got %q, %v, want %q", s.Sentence(), err, want)
		}
	}
}

func TestASentencePromisesOnlyTicksThatExist(t *testing.T) {
	t.Parallel()
	const ifAny = " at 09:00, if the month has such a day"
	at := func(hour uint) gocron.AtTime { return gocron.NewAtTime(hour, 0, 0) }
	nine := gocron.NewAtTimes(at(9), at(9)) // one tick
	cron := func(text string) gocron.JobDefinition { return gocron.CronJob(text, false) }
	for _, c := range []struct {
		when gocron.JobDefinition
		want string
	}{
		{cron("@every 50ms"), "every second"},
		{cron("0 9 29 2 *"), "every year in February on day 29" + ifAny},
		{cron("0 9 * 2 MON#5"), "every year in February on the fifth Monday" + ifAny},
		{cron("0 9 L-30 * *"), "every month on day 31 from the end" + ifAny},
		{cron("0 9 31 12 *"), "every year in December on day 31 at 09:00"},
		{cron("0 * 1 * *"), "every hour, every month on day 1"},
		{cron("0 9 1 6 FRI"), "every year in June on day 1 and also on every Friday in June at 09:00"},
		{gocron.DailyJob(1, gocron.NewAtTimes(at(9), at(8), at(9))), "every day at 08:00 and 09:00"},
		{gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(31), nine), "every month on day 31" + ifAny},
		{gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(28), nine), "every month on day 28 at 09:00"},
		{gocron.WeeklyJob(1, gocron.NewWeekdays(0, 0), nine), "every week on Sunday at 09:00"},
		{cron("0 9 * * 7"), "every week on Sunday at 09:00"},
		{cron("0 9 * * 0,7"), "every week on Sunday at 09:00"},
	} {
		if s, err := New(c.when, time.UTC, dialectNow, Bounds{}); err != nil || s.Sentence() != c.want {
			t.Errorf("got %q, %v, want %q", s.Sentence(), err, c.want)
		}
	}
}

// gocron v2.23.2 accepts the weekday 7, but its later code does not.
func TestTheWeekdaySevenIsSundayUnlessGocronRefusesIt(t *testing.T) {
	t.Parallel()
	const want = "every week on Sunday at 09:00"
	nine := gocron.NewAtTimes(gocron.NewAtTime(9, 0, 0))
	for _, days := range []gocron.Weekdays{gocron.NewWeekdays(7), gocron.NewWeekdays(0, 7, 0)} {
		when := gocron.WeeklyJob(1, days, nine)
		s, err := New(when, time.UTC, dialectNow, Bounds{})
		if refusal := refusalOfGocron(t, when); refusal != nil {
			if !errors.Is(err, refusal) || !errors.Is(err, redlock.ErrInvalid) {
				t.Errorf("%d: got %v, want ErrInvalid with %q", days(), err, refusal)
			}
		} else if err != nil || s.Sentence() != want {
			t.Errorf("%d: got %q, %v, want %q", days(), s.Sentence(), err, want)
		}
	}
}

// refusalOfGocron returns the error of a plain gocron for a job, or nil.
func refusalOfGocron(t *testing.T, when gocron.JobDefinition) error {
	s, err := gocron.NewScheduler()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Shutdown()
	_, err = s.NewJob(when, gocron.NewTask(func() {}))
	return err
}

func TestASentenceExcludesATickAtTheStop(t *testing.T) {
	t.Parallel()
	for after, want := range map[time.Duration]string{
		48 * time.Hour: "every day at 00:00, until just before 3 June 2020 at 00:00 UTC",
		49 * time.Hour: "every day at 00:00, until 3 June 2020 at 01:00 UTC",
	} {
		bounds := Bounds{StopAt: dialectNow.Add(after)}
		s, err := New(gocron.CronJob("@daily", false), time.UTC, dialectNow, bounds)
		if err != nil || s.Sentence() != want {
			t.Errorf("got %q, %v, want %q", s.Sentence(), err, want)
		}
	}
}
