package wrapper_test

import (
	"errors"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestLockerHistoryKeepsTicksForARerunAlsoOutsideTheSchedule(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.lockerOptions = []schedule.LockerOption{schedule.WithLockerHistory(50)}
		p := f.program("a")
		_, err := p.NewJob(lockertest.EveryMinute(),
			gocron.NewTask(func() error { return errors.New("disk full") }), gocron.WithName("job"),
			gocron.WithStartAt(gocron.WithStartDateTime(f.At(90*time.Second))))
		f.Must(err)
		f.UntilMinute(45.5)
		for _, at := range []time.Time{f.At(2 * time.Minute), f.At(90 * time.Second)} {
			_, err := schedule.Rerun(f.Context(), p.Client, "job", at)
			f.Must(err)
			time.Sleep(5 * time.Second)
		}
	})
}

// A replica with the default writes what a release without the option does.
func TestLockerHistoryMayDifferBetweenReplicas(t *testing.T) {
	withFleet(t, func(f *fleet) {
		short := f.program("short")
		f.lockerOptions = []schedule.LockerOption{schedule.WithLockerHistory(40)}
		long := f.program("long")
		wantTicks := func(least int) {
			h, err := schedule.ReadHistory(f.Context(), long.Client, "job")
			if err != nil || len(h.Ticks) < least {
				f.Errorf("got %d ticks and %v, want at least %d", len(h.Ticks), err, least)
			}
		}
		short.add(lockertest.EveryMinute(), 0)
		long.add(lockertest.EveryMinute(), 0)
		f.UntilMinute(35.5)
		wantTicks(20)
		short.Stop()
		f.UntilMinute(60.5)
		wantTicks(40)
		f.WantReports()
		short.wantNoWarning()
		long.wantNoWarning()
	})
}

func TestLockerHistoryRejectsValuesOutsideItsRange(t *testing.T) {
	withFleet(t, func(f *fleet) {
		client := f.Client("a", 0)
		for _, ticks := range []int{-1, 0, 19, 101} {
			_, err := schedule.NewLocker(client, schedule.WithLockerHistory(ticks))
			f.wantRemedy(err, "from 20 to 100")
		}
		_, err := schedule.NewLocker(client, schedule.WithLockerHistory(20),
			schedule.WithLockerHistory(100))
		f.Must(err)
	})
}
