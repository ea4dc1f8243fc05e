package source

import (
	"testing"
	"time"
)

func TestOnlyRepeatedSlowLoadsDelayRefreshes(t *testing.T) {
	t.Parallel()
	const took = 15 * time.Second
	var p pacer
	now := time.Now()
	pause := p.pause(now, took, time.Hour)
	if pause != loadPause {
		t.Errorf("after one slow load: got a pause of %v, want %v", pause, loadPause)
	}
	for range 10 {
		now = now.Add(pause + took)
		pause = p.pause(now, took, time.Hour)
	}
	if want := (loadShare - 1) * took; pause != want {
		t.Errorf("after many slow loads: got a pause of %v, want %v", pause, want)
	}
}
