package claim

import (
	"testing"
	"time"
)

func TestFrequentJobsKeepTheTicksOf20Seconds(t *testing.T) {
	t.Parallel()
	for interval, want := range map[time.Duration]int{
		time.Minute: 20, 500 * time.Millisecond: 40, 10 * time.Millisecond: 100,
	} {
		if got := NewRecorder(nil, "job", "", 20, interval, time.Second).stored.Keep; got != want {
			t.Errorf("every %v: the nodes keep %d ticks, want %d", interval, got, want)
		}
	}
}
