package wrapper_test

import (
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

func TestTheHandleOfAFinishedJobKeepsItsLastRun(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		job := p.add(f.oneTimeAt(time.Minute), 5*time.Second)
		f.UntilMinute(90) // the job is removed after about an hour
		p.wantNothingLeft()
		for name, c := range map[string]struct {
			ask  func() (time.Time, error)
			want time.Duration
		}{
			//lint:ignore SA1019 the method is part of gocron.Job
			"LastRun":            {job.LastRun, time.Minute},
			"LastRunStartedAt":   {job.LastRunStartedAt, time.Minute},
			"LastRunCompletedAt": {job.LastRunCompletedAt, time.Minute + 5*time.Second},
		} {
			if got, err := c.ask(); err != nil || !got.Truncate(time.Second).Equal(f.At(c.want)) {
				f.Errorf("%s: got %v, %v; want %v", name, got, err, f.At(c.want))
			}
		}
		if next, err := job.NextRuns(2); err != nil || len(next) > 0 {
			f.Errorf("got the next runs %v, %v; want none", next, err)
		}
	})
}

func TestNextRunsAreAlignedAndInTheSchedulersZone(t *testing.T) {
	withFleet(t, func(f *fleet) {
		zone := time.FixedZone("east", 2*60*60)
		f.UntilMinute(0.5)
		job := f.program("a", gocron.WithLocation(zone)).add(gocron.DurationJob(time.Minute), 0)
		got, err := job.NextRuns(2)
		f.Must(err)
		want := []time.Time{f.At(time.Minute).In(zone), f.At(2 * time.Minute).In(zone)}
		isSame := func(a, b time.Time) bool { return a.Equal(b) && a.Location() == b.Location() }
		if !slices.EqualFunc(got, want, isSame) {
			f.Errorf("got %v, want %v", got, want)
		}
	})
}
