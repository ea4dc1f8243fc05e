package fakenode_test

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestKeysExpireByNodeClock(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.wantReplies("+", 0, acquire(mine))
		synctest.Sleep(4 * time.Second)
		f.StepClock(5 * time.Second)
		if left := f.TTL(keys.Lock); left != time.Second {
			f.Errorf("TTL: got %v, want 1 s", left)
		}
		f.StepClock(-5 * time.Second)
		if left := f.TTL(keys.Lock); left != 6*time.Second {
			f.Errorf("TTL: got %v, want 6 s", left)
		}
		synctest.Sleep(6 * time.Second)
		f.wantHolder(mine) // as in Redis, a key expires after its last millisecond
		synctest.Sleep(time.Millisecond)
		f.wantHolder("")
	})
}

func TestClockDrift(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Drift(0.5)
		synctest.Sleep(10 * time.Second)
		f.Drift(-0.5)
		synctest.Sleep(4 * time.Second)
		f.Drift(0)
		synctest.Sleep(time.Second)
		if got, want := f.Now(), time.Now().Add(3*time.Second); !got.Equal(want) {
			f.Errorf("clock: got %v, want %v", got, want)
		}
	})
}
