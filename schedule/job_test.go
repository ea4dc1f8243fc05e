package schedule

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
)

// When a run ends, the job's next tick may already be granted but not yet started.
func TestFinishedRunKeepsNextGrant(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ listens, takes time.Duration }{
		"during a slow listener":   {5 * time.Millisecond, time.Second - 2*time.Millisecond},
		"exactly at the next tick": {0, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 3)
				r := f.replica("a", 0, WithGocron(gocron.WithGlobalJobOptions(gocron.WithEventListeners(
					gocron.BeforeJobRuns(func(uuid.UUID, string) { time.Sleep(c.listens) })))))
				r.job("job", everySecond(), c.takes, WithOverlap(OverlapAllow))
				r.Start()
				time.Sleep(100*time.Second + 500*time.Millisecond)
				f.stop([]*replica{r})
				f.check()
				f.record.All(t, "job", f.due(time.Second))
			})
		})
	}
}

func TestUnusedGrantIsReleased(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		r := f.replica("a", 0)
		j := r.job("job", everySecond(), 0).(*handle).job
		h := &hooks{dispatcher: r.dispatcher, job: j, tickets: make(chan *ticket, 1)}
		for range 2 { // the second claim gets the run lock only if the first released it
			time.Sleep(time.Second)
			lock, err := h.issueTicket(t.Context(), tickAt(time.Now()))
			if err != nil {
				t.Fatal(err)
			}
			if err := lock.Unlock(t.Context()); err != nil {
				t.Error(err)
			}
		}
		r.stop()
	})
}
