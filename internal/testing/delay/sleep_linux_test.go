package delay

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestTheAlarmIsSetForTheFirstEnd(t *testing.T) {
	t.Parallel()
	a, err := newAlarm()
	if err != nil {
		t.Fatal(err)
	}
	defer a.file.Close()
	if err := a.file.SetDeadline(time.Time{}); err != nil {
		t.Fatalf("the runtime does not poll the alarm: %v", err)
	}
	now := time.Now()
	for i, step := range []struct {
		do        func(time.Time) error
		end, want time.Duration // in hours
	}{
		{a.add, 2, 2}, {a.add, 3, 2}, {a.add, 1, 1}, {a.add, 1, 1},
		{a.remove, 2, 1}, {a.remove, 1, 1}, {a.remove, 1, 3},
	} {
		if err := step.do(now.Add(step.end * time.Hour)); err != nil {
			t.Fatal(err)
		}
		var set unix.ItimerSpec
		if err := unix.TimerfdGettime(a.fd, &set); err != nil {
			t.Fatal(err)
		}
		if got := time.Duration(set.Value.Nano()).Round(time.Hour); got != step.want*time.Hour {
			t.Errorf("step %d: the alarm fires in %v, want %d h", i, got, step.want)
		}
	}
}
