package schedule

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
)

func TestSourceThatRejectsAMistypedNameDoesNotFail(t *testing.T) {
	withFleet(t, func(f *fleet) {
		d := newDatabase(f)
		d.set("0 9 * * *")
		r := f.replica("a", 0, WithSource(func(ctx context.Context, names ...string) ([]Job, error) {
			if slices.Contains(names, "typo") {
				return nil, errDatabase
			}
			return d.read(ctx)
		}, time.Hour))
		r.Start()
		defer r.stop()
		err := Pause(f.Context(), d.operator, "typo", "")
		got := bridge.OpenScheduler(r.Scheduler).Source().Error
		if got != "" || !errors.Is(err, ErrUnknownJob) {
			t.Errorf("got the status %q after %v; want no failure after ErrUnknownJob", got, err)
		}
	})
}

func TestNextTickOfARowIsNotBeforeSince(t *testing.T) {
	withFleet(t, func(f *fleet) {
		d, since := newDatabase(f), f.at(5*time.Hour)
		d.set("0 * * * *")
		d.change(func(j *Job) { j.Since = since })
		if got := d.start().Jobs()[0].Next; !got.Equal(since) {
			t.Errorf("got %v, want %v", got, since)
		}
	})
}

func TestJobsShowsARunFromBeforeAnEdit(t *testing.T) {
	withFleet(t, func(f *fleet) {
		d := newDatabase(f)
		d.set("1 * * * *")
		d.change(func(j *Job) { j.Run = (&replica{fleet: f}).recordingRun(time.Hour) })
		r := d.start()
		time.Sleep(time.Minute)
		d.set("30 * * * *")
		d.must(r.rows.Put(d.rows["job"]))
		if got := r.Jobs()[0]; !got.Running || !got.Next.Equal(f.at(30*time.Minute)) {
			t.Errorf("got %+v, want a running job that is next due at minute 30", got)
		}
	})
}

// A load and a lookup may both be applying a row when Shutdown begins.
func TestRowMayChangeTwiceDuringShutdown(t *testing.T) {
	withFleet(t, func(f *fleet) {
		d := newDatabase(f)
		d.set("10 * * * *")
		r := d.start()
		r.stop()
		for _, crontab := range []string{"20 * * * *", "30 * * * *"} {
			d.set(crontab)
			d.must(r.rows.Put(d.rows["job"]))
		}
	})
}
