package wrapper_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

func TestAMistypedCrontabGetsTheJobsNameAndARemedy(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a")
		for _, c := range []struct {
			text, remedy string
			gocrons      error
		}{
			{"0 3 * *", "has 4 fields", gocron.ErrCronJobParse},
			{"0 0 3 * * *", "pass true to gocron.CronJob", gocron.ErrCronJobParse},
			{"0 25 * * *", `hour "25"`, gocron.ErrCronJobParse},
			{"0 3 30 2 *", "no such day", gocron.ErrCronJobInvalid},
			{"CRON_TZ=Berlin 0 3 * * *", "such as Europe/Berlin", gocron.ErrCronJobParse},
			{"0 3 * * Monday", `write "0 3 * * mon"`, gocron.ErrCronJobParse},
			{"0 3 L * *", "gocron.MonthlyJob", gocron.ErrCronJobParse},
		} {
			_, err := a.NewJob(crontab(c.text), emptyTask(), gocron.WithName("export"))
			if !errors.Is(err, c.gocrons) || !strings.Contains(err.Error(), `job "export": `) ||
				!strings.Contains(strings.ToLower(err.Error()), strings.ToLower(c.remedy)) {
				f.Errorf("%s: got %v, want %q with the name and %q", c.text, err, c.gocrons, c.remedy)
			}
		}
		if _, err := a.NewJob(crontab("0 3 * * *"), nil); err != gocron.ErrNewJobTaskNil {
			f.Errorf("got %v for a nil task, want gocron's error itself", err)
		}
	})
}

func TestACrontabIsNotBlamedForTheSchedulersZone(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a := f.program("a", gocron.WithLocation(time.FixedZone("CET1", 3600)))
		_, err := a.NewJob(crontab("0 3 * * *"), emptyTask(), gocron.WithName("export"))
		if err == nil || !strings.Contains(err.Error(), "CET1") {
			f.Errorf("got %v, want an error that names the zone", err)
		}
	})
}
