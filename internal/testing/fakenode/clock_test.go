package fakenode_test

import (
	"testing"
	"time"
)

func TestKeysExpireByNodeClock(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.wantReplies("+", 0, acquire(mine))
		advance(4 * time.Second)
		f.StepClock(5 * time.Second)
		if left := f.TTL(keys.Lock); left != time.Second {
			f.Errorf("TTL: got %v, want 1 s", left)
		}
		f.StepClock(-5 * time.Second)
		if left := f.TTL(keys.Lock); left != 6*time.Second {
			f.Errorf("TTL: got %v, want 6 s", left)
		}
		advance(6 * time.Second)
		f.wantHolder(mine) // as in Redis, a key expires after its last millisecond
		advance(time.Millisecond)
		f.wantHolder("")
	})
}

func TestClockDrift(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Drift(0.5)
		advance(10 * time.Second)
		f.Drift(-0.5)
		advance(4 * time.Second)
		f.Drift(0)
		advance(time.Second)
		if got, want := f.Now(), time.Now().Add(3*time.Second); !got.Equal(want) {
			f.Errorf("clock: got %v, want %v", got, want)
		}
	})
}
