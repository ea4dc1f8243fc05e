package gocronx

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// at converts tenths of a second after a fixed origin to times. 0 stands for the zero time.
func at(tenths ...int) []time.Time {
	var times []time.Time
	for _, n := range tenths {
		switch n {
		case 0:
			times = append(times, time.Time{})
		default:
			times = append(times, moment(n))
		}
	}
	return times
}

func moment(tenths int) time.Time {
	return time.Unix(1_700_000_000, 0).Add(time.Duration(tenths) * 100 * time.Millisecond)
}

// listOf imitates a job's NextRuns. It returns the entries, followed by one time every second.
func listOf(entries ...int) func(int) ([]time.Time, error) {
	return func(n int) ([]time.Time, error) {
		if len(entries) == 0 {
			return nil, nil
		}
		list := slices.Clone(entries)
		for len(list) < n {
			list = append(list, list[len(list)-1]+10)
		}
		return at(list[:n]...), nil
	}
}

// The cases are the lists that gocron can return during a call of Lock.
func TestFindDue(t *testing.T) {
	t.Parallel()
	var skipped []int
	for i := range 100 {
		skipped = append(skipped, 10*(i+1))
	}
	for _, c := range []struct {
		name      string
		list      func(int) ([]time.Time, error)
		now       int
		due, next int // 0: none
	}{
		{"on time", listOf(10), 10, 10, 20},
		{"late", listOf(10), 14, 10, 20},
		{"late by two and a half intervals", listOf(10), 35, 30, 40},
		{"late by 3600 intervals", listOf(10), 10 * 3600, 10 * 3600, 10 * 3601},
		{"a manual run between ticks", listOf(20), 14, 0, 20},
		{"the previous entry is still listed", listOf(10, 20), 20, 20, 30},
		{"a hundred skipped ticks are still listed", listOf(skipped...), 1000, 1000, 1010},
		{"entries out of order", listOf(30, 10, 20), 25, 20, 30},
		{"the list is empty", listOf(), 20, 0, 0},
		{"a one-time job", func(n int) ([]time.Time, error) {
			return at(10), nil
		}, 11, 10, 0},
		{"a one-time job that is not due yet", func(n int) ([]time.Time, error) {
			return at(10), nil
		}, 9, 0, 10},
		{"the schedule ends", func(int) ([]time.Time, error) { return at(10, 20), nil }, 25, 20, 0},
		{"a calendar that ends", func(int) ([]time.Time, error) {
			return append(at(10), Never, Never.Add(1)), nil
		}, 10, 10, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			got, err := FindDue(c.list, moment(c.now))
			if err != nil {
				t.Fatal(err)
			}
			if want := timeAt(c.due); !got.Due.Equal(want) {
				t.Errorf("due: got %v, want %v", got.Due, want)
			}
			if want := timeAt(c.next); !got.Next.Equal(want) {
				t.Errorf("next: got %v, want %v", got.Next, want)
			}
		})
	}
}

func timeAt(tenths int) time.Time { return at(tenths)[0] }

func TestFindDueAllowsForEarlyTimers(t *testing.T) {
	t.Parallel()
	for early, due := range map[time.Duration]bool{
		time.Millisecond: true, EarlySlack: true, EarlySlack + 1: false,
	} {
		got, err := FindDue(listOf(10), moment(10).Add(-early))
		if err != nil || got.Due.IsZero() == due {
			t.Errorf("%v early: got %v, %v; want due: %v", early, got.Due, err, due)
		}
	}
}

func TestFindDueReturnsTheListersError(t *testing.T) {
	t.Parallel()
	broken := errors.New("broken")
	_, err := FindDue(func(int) ([]time.Time, error) { return nil, broken }, moment(1))
	if !errors.Is(err, broken) {
		t.Errorf("got %v, want %v", err, broken)
	}
}

// FindDue must stop reading a list that never reaches the present.
func TestFindDueStopsAtMaxTimes(t *testing.T) {
	t.Parallel()
	got, err := FindDue(listOf(10), moment(1_000_000_000))
	if err != nil || len(got.All) != MaxTimes || got.Due.IsZero() {
		t.Errorf("read %d times, due %v, error %v", len(got.All), got.Due, err)
	}
}

func TestBusySchedulerIsAskedAgain(t *testing.T) {
	t.Parallel()
	for busy, want := range map[int]error{3: nil, 1000: gocron.ErrSchedulerBusy} {
		calls := 0
		list := func(n int) ([]time.Time, error) {
			calls++
			if calls <= busy {
				return nil, gocron.ErrSchedulerBusy
			}
			return listOf(10)(n)
		}
		got, err := AwaitDue(t.Context(), list, func() time.Time { return moment(10 + 10*calls) })
		if !errors.Is(err, want) || (err == nil && !got.Due.Equal(moment(10))) {
			t.Errorf("busy %d times: got %v, %v; want the first tick, or %v", busy, got.Due, err, want)
		}
	}
}
