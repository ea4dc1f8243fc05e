package delay

import (
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// sleep is a precise time.Sleep. On Linux an idle Go process waits for timers in whole
// milliseconds, which would more than double a delay of half a millisecond.
func sleep(d time.Duration) error {
	a, err := processAlarm()
	if err != nil {
		return err
	}
	timer := time.NewTimer(d)
	end := time.Now().Add(d) // not earlier than the timer
	if err := a.add(end); err != nil {
		return err
	}
	<-timer.C
	return a.remove(end)
}

var processAlarm = sync.OnceValues(newAlarm)

// An alarm wakes the runtime when the next sleep ends. Its file is never read: the runtime polls
// the file, and checks its timers after every event.
type alarm struct {
	fd   int
	file *os.File

	mu   sync.Mutex  // guards ends
	ends []time.Time // sorted
}

func newAlarm() (*alarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	return &alarm{fd: fd, file: os.NewFile(uintptr(fd), "alarm")}, nil
}

func (a *alarm) add(end time.Time) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	i, _ := slices.BinarySearchFunc(a.ends, end, time.Time.Compare)
	a.ends = slices.Insert(a.ends, i, end)
	return a.rearm(i)
}

func (a *alarm) remove(end time.Time) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	i, _ := slices.BinarySearchFunc(a.ends, end, time.Time.Compare)
	a.ends = slices.Delete(a.ends, i, i+1)
	return a.rearm(i)
}

// rearm resets the alarm if the change at index i altered the earliest end. a.mu must be held.
func (a *alarm) rearm(i int) error {
	if i > 0 || len(a.ends) == 0 {
		return nil
	}
	left := time.Until(a.ends[0])
	if left <= 0 { // already due, and the runtime is awake
		return nil
	}
	when := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}
	return os.NewSyscallError("timerfd_settime", unix.TimerfdSettime(a.fd, 0, &when, nil))
}
