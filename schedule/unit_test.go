package schedule

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

const noUnitWarning = "a duration is below 1 ms"

// A unitUse passes a duration to an option, and returns the error of the call that takes it.
type unitUse func(*replica, time.Duration) error

func inJob(option func(time.Duration) JobOption) unitUse {
	return func(r *replica, d time.Duration) error {
		_, err := r.Add(d.String(), everyHour(), r.recordingRun(0), option(d))
		return err
	}
}

func inLocker(option func(time.Duration) LockerOption) unitUse {
	return func(r *replica, d time.Duration) error {
		_, err := NewLocker(r.client, option(d))
		return err
	}
}

func inElector(option func(time.Duration) ElectorOption) unitUse {
	return func(r *replica, d time.Duration) error {
		e, err := NewElector(r.client, "cron", option(d))
		if err != nil {
			return err
		}
		return e.Close()
	}
}

func TestOptionsThatAcceptADurationWithoutAUnitWarn(t *testing.T) {
	t.Parallel()
	for option, use := range map[string]unitUse{
		"WithTimeout": inJob(WithTimeout),
		"WithRetry":   inJob(func(d time.Duration) JobOption { return WithRetry(3, d) }),
		"WithSpacing": inLocker(WithSpacing),
		"WithGuard":   inElector(WithGuard),
	} {
		t.Run(option, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				r, log := f.loggingReplica("a", slog.LevelWarn)
				defer r.stop()
				f.must(use(r, time.Millisecond))
				f.must(use(r, 30))
				want := "option=" + option + " value=30ns"
				if got := log.lines(noUnitWarning); len(got) != 1 || !strings.Contains(got[0], want) {
					f.Errorf("got the warnings %q, want one with %q", got, want)
				}
			})
		})
	}
}

func TestTheOtherOptionsRejectADurationWithoutAUnit(t *testing.T) {
	withFleet(t, func(f *fleet) {
		r := f.replica("a", 0)
		defer r.stop()
		for option, use := range map[string]unitUse{
			"WithGrace":    inJob(func(d time.Duration) JobOption { return WithGrace(d) }),
			"WithCatchUp":  inJob(func(d time.Duration) JobOption { return WithCatchUp(1, d) }),
			"WithSpread":   inJob(WithSpread),
			"WithLeaseTTL": inElector(WithLeaseTTL),
			"WithTakeover": inElector(WithTakeover),
			"WithSource": func(r *replica, d time.Duration) error {
				_, err := New(r.client, WithSource(newDatabase(f).read, d))
				return err
			},
		} {
			err := use(r, time.Millisecond-1)
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), option) {
				f.Errorf("got %v, want ErrInvalid that names %s", err, option)
			}
		}
	})
}

func TestRowsWarnOnceOfADurationWithoutAUnit(t *testing.T) {
	withFleet(t, func(f *fleet) {
		d := newDatabase(f)
		d.set("0 * * * *", WithRetry(0, 1)) // it never waits
		for i := range 3 {
			d.put(Job{Name: fmt.Sprint("row-", i), When: everyHour(), Run: d.rows["job"].Run,
				Options: []JobOption{WithTimeout(30)}})
		}
		d.start()
		if got := d.log.lines(noUnitWarning); len(got) != 1 || !strings.Contains(got[0], "job=row-") {
			f.Errorf("got the warnings %q, want one that names a row with WithTimeout", got)
		}
	})
}

func TestAddWarnsOnceForEachOptionWithoutAUnit(t *testing.T) {
	withFleet(t, func(f *fleet) {
		r, log := f.loggingReplica("a", slog.LevelWarn)
		defer r.stop()
		for i := range 50 { // as a program that adds a job for each request
			_, err := r.Add(fmt.Sprint("mail-", i), everyHour(), r.recordingRun(0),
				WithTimeout(30), WithRetry(3, time.Microsecond))
			f.must(err)
		}
		if got := log.lines(noUnitWarning); len(got) != 2 {
			f.Errorf("got %d warnings, want one for WithTimeout and one for WithRetry", len(got))
		}
	})
}
