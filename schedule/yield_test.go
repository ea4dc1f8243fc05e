package schedule

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestShortLateRunsCostNoTickThatIsOnTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		r := f.replica("a", 0)
		r.job("job", everySecond(), 200*time.Millisecond, WithCatchUp(100, time.Hour))
		r.Start()
		for range 3 {
			time.Sleep(5500 * time.Millisecond)
			outage([]*replica{r}, 10*time.Second)
			time.Sleep(time.Minute)
		}
		f.stop([]*replica{r})
		f.check()
		f.record.All(t, "job", f.due(time.Second))
	})
}
