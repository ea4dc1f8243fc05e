package schedule

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A busyJob is a job of a gocron scheduler that answers no question before a given time.
type busyJob struct {
	gocron.Job
	until time.Time
}

func (j busyJob) NextRuns(n int) ([]time.Time, error) {
	if time.Now().Before(j.until) {
		time.Sleep(time.Second)
		return nil, gocron.ErrSchedulerBusy
	}
	return j.Job.NextRuns(n)
}

func TestATickRunsAlthoughGocronIsBusy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		r := f.replica("a", 0)
		j := r.job("job", gocron.DurationJob(time.Minute), 0).(*handle).job
		due := j.spec.NextTimes(time.Now(), 1)[0]
		j.gocron = busyJob{Job: j.gocron, until: due.Add(1500 * time.Millisecond)}
		r.Start()
		time.Sleep(time.Until(due) + 50*time.Second)
		r.stop()
		if got := len(f.record.Runs("job")); got != 1 {
			t.Errorf("got %d runs, want 1", got)
		}
	})
}
