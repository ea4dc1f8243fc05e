package claim

import (
	"testing"
	"time"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func TestDefaultGraceIsIntervalUpToLimit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		grace, interval, want time.Duration // an interval of 0 means that there is no next tick
	}{
		{0, time.Second, time.Second},
		{0, 100 * time.Millisecond, 100 * time.Millisecond},
		{0, time.Hour, 30 * time.Second},
		{0, 0, 30 * time.Second},
		{time.Minute, time.Second, time.Minute},
		{time.Millisecond, time.Hour, time.Millisecond},
	} {
		next := time.Time{}
		if c.interval > 0 {
			next = noon.Add(c.interval)
		}
		if got := NewTick(noon, next, c.grace).Grace; got != c.want {
			t.Errorf("grace %v, interval %v: got %v, want %v", c.grace, c.interval, got, c.want)
		}
	}
}

func TestTimeLeftEndsBeforeNextTick(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ grace, interval, late, want time.Duration }{
		{time.Second, time.Second, 0, 950 * time.Millisecond},
		{time.Second, time.Second, 900 * time.Millisecond, 50 * time.Millisecond},
		{time.Second, time.Second, 2 * time.Second, -1050 * time.Millisecond},
		{100 * time.Millisecond, 100 * time.Millisecond, 0, 75 * time.Millisecond},
		{30 * time.Second, time.Hour, 0, 30 * time.Second},
		{time.Hour, time.Minute, 0, time.Minute - maxNextMargin},
	} {
		tick := NewTick(noon, noon.Add(c.interval), c.grace)
		if got := tick.TimeLeft(noon.Add(c.late)); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestRecordTTLSpansTwoIntervals(t *testing.T) {
	t.Parallel()
	const month = 31 * 24 * time.Hour
	if got := NewTick(noon, noon.Add(month), 0).RecordTTL(); got < 2*month {
		t.Errorf("monthly: got %v, want at least %v", got, 2*month)
	}
	if got := NewTick(noon, noon.Add(100*time.Millisecond), 0).RecordTTL(); got != MinRecordTTL {
		t.Errorf("every 100ms: got %v, want %v", got, MinRecordTTL)
	}
	if got := NewTick(noon, time.Time{}, 0).RecordTTL(); got != MinRecordTTL {
		t.Errorf("one time: got %v, want %v", got, MinRecordTTL)
	}
}

func TestIntervalsCountFromEpoch(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		atMs     int64
		interval time.Duration
		want     int64
	}{
		{1000, time.Second, 1000},
		{1999, time.Second, 1000},
		{0, time.Hour, 0},
		{-1, time.Second, -1000},
		{-1000, time.Second, -1000},
		{1_700_000_001_234, 5 * time.Second, 1_700_000_000_000},
		{1_700_000_001_234, 7 * time.Hour, 1_699_999_200_000 - 1_699_999_200_000%25_200_000},
	} {
		got := NewTick(time.UnixMilli(c.atMs), time.Time{}, 0).InInterval(c.interval).ID()
		if got != c.want {
			t.Errorf("%d ms, interval %v: got %d, want %d", c.atMs, c.interval, got, c.want)
		}
	}
}
