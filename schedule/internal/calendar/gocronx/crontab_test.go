package gocronx

import (
	"testing"

	"github.com/go-co-op/gocron/v2"
)

// The first load of a Source reads the crontab of every row before the last row can run.
func TestReadingACrontabIsCheap(t *testing.T) {
	const withSeconds, limit = true, 20
	when := gocron.CronJob("0 0 9 * * *", withSeconds)
	if got := testing.AllocsPerRun(100, func() { _, _, _ = CrontabOf(when) }); got > limit {
		t.Errorf("got %v allocations, want at most %d", got, limit)
	}
}
