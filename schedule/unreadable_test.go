package schedule

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/schedule/internal/recovery"
)

func TestJobsThatCannotBeReadBlockNoOtherJob(t *testing.T) {
	t.Parallel()
	for _, unreadable := range []int{1, 2 * recovery.BatchSize} {
		t.Run(fmt.Sprint(unreadable), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				node := fakenode.New("node:1")
				c := clientOn(t, node)
				defer c.Close()
				var missed events
				s, err := New(c, WithLogger(slog.New(slog.DiscardHandler)),
					WithObserver(&Observer{Missed: missed.add}))
				if err != nil {
					t.Fatal(err)
				}
				r := &replica{Scheduler: s, fleet: &fleet{T: t}}
				defer r.stop()
				for i := range unreadable {
					name := fmt.Sprint("damaged-", i)
					node.SetHash("ql:h:ql:job:"+name, map[string]string{"low": "x"}, time.Hour)
					r.job(name, gocron.DurationJob(time.Hour), 0)
				}
				r.job("healthy", gocron.DurationJob(time.Minute), 0)
				s.Start()
				time.Sleep(110 * time.Second)
				node.Faults().Down(true)
				time.Sleep(time.Minute)
				node.Faults().Down(false)
				time.Sleep(time.Minute)
				if got := missed.all(); len(got) != 1 || got[0].Tick.Job != "healthy" {
					t.Errorf("got %v, want one missed tick of the healthy job", got)
				}
			})
		})
	}
}
