package schedule

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
)

func TestJobsListsWhatAReplicaHasAndWhatComesNext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		midnight := time.Now().UTC()
		s, err := New(newFleet(t, 3).client("a", 0))
		if err != nil {
			t.Fatal(err)
		}
		add := func(name string, when gocron.JobDefinition, takes time.Duration, opts ...JobOption) {
			run := func(context.Context, Tick) error { time.Sleep(takes); return nil }
			if _, err := s.Add(name, when, run, opts...); err != nil {
				t.Fatal(err)
			}
		}
		add("slow", gocron.DurationJob(time.Minute), time.Hour, WithOverlap(OverlapAllow))
		add("once", gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(midnight.Add(time.Minute))), 0)
		add("nightly", gocron.CronJob("0 3 * * *", false), 0, WithTags("money"))
		want := []JobInfo{{Name: "nightly", Tags: []string{"money"}, Schedule: "every day at 03:00"},
			{Name: "once", Schedule: "once, at 2000-01-01T00:01:00Z"},
			{Name: "slow", Schedule: "every minute"}}
		check := func(when string) {
			if got := s.Jobs(); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %+v, want %+v", when, got, want)
			}
		}
		s.Jobs()[0].Tags[0] = "the caller's own"
		check("before Start")

		s.Start()
		time.Sleep(10*time.Minute + time.Second)
		want[0].Next = midnight.Add(3 * time.Hour)
		want[2].Next, want[2].Running = midnight.Add(11*time.Minute), true
		check("with ten runs under way")

		_ = s.Remove("slow")
		_ = s.Shutdown(t.Context())
		want, want[0].Next = want[:2], time.Time{}
		check("after Remove and Shutdown")
	})
}
