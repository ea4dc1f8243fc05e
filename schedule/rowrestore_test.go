package schedule

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// The replica loads its rows once an hour, and no tick is due.
func TestSchedulesOfRowsAreStoredAgainWithinAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const rows = 200
		d := newDatabase(newFleet(t, 1))
		for i := range rows {
			d.put(Job{Name: fmt.Sprint("row-", i), When: gocron.CronJob("0 12 * * *", false),
				Run: (&replica{fleet: d.fleet}).recordingRun(0)})
		}
		d.start()
		time.Sleep(10 * time.Second)
		d.nodes.Node(0).Stop()
		d.nodes.Node(0).StartEmpty()
		time.Sleep(time.Minute)
		if jobs, err := ReadJobs(t.Context(), d.operator); len(jobs) != rows {
			t.Errorf("the node has %d jobs, %v; want %d", len(jobs), err, rows)
		}
	})
}
