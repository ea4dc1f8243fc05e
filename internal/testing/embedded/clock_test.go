package embedded

import (
	"strconv"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
)

// A slow advance on a busy machine must not stop the clock of a small server, whose keys would then
// expire early.
func TestClockPausesOnlyWithManyKeys(t *testing.T) {
	t.Parallel()
	for keys, wantPause := range map[int]bool{0: false, manyKeys: false, manyKeys + 1: true} {
		c := &clock{redis: miniredis.NewMiniRedis()}
		for i := range keys {
			if err := c.redis.Set(strconv.Itoa(i), "v"); err != nil {
				t.Fatal(err)
			}
		}
		if got := c.pauseAfter(time.Second); (got > 0) != wantPause {
			t.Errorf("%d keys: got a pause of %v, want a pause: %v", keys, got, wantPause)
		}
	}
}
