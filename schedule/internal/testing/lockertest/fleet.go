package lockertest

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/fleettest"
)

// A Fleet has the nodes of one service, and the runs and reports of its replicas. Offsets count
// from the minute in which it began.
type Fleet struct {
	*testing.T
	Nodes  *redlocktest.Quorum
	Record ticktest.Record
	Began  time.Time

	mu     sync.Mutex // guards missed
	missed []schedule.TickEvent
}

// NewFleet returns a Fleet with the given number of nodes.
func NewFleet(t *testing.T, nodes int) *Fleet {
	t.Helper()
	return &Fleet{T: t, Nodes: fleettest.Nodes(t, nodes), Began: time.Now()}
}

// Client returns a client whose wall clock is ahead by the given duration.
func (f *Fleet) Client(name string, ahead time.Duration) *redlock.Client {
	f.Helper()
	return fleettest.Client(f.T, f.Nodes, name, ahead)
}

// Must ends the test after an error.
func (f *Fleet) Must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// At returns the time at an offset.
func (f *Fleet) At(offset time.Duration) time.Time {
	return f.Began.Truncate(time.Minute).Add(offset)
}

// SleepUntil waits until an offset.
func (f *Fleet) SleepUntil(offset time.Duration) { time.Sleep(time.Until(f.At(offset))) }

// UntilMinute waits until an offset in minutes.
func (f *Fleet) UntilMinute(minutes float64) {
	f.SleepUntil(time.Duration(minutes * float64(time.Minute)))
}

// Due returns the multiples of interval since the fleet began.
func (f *Fleet) Due(interval time.Duration) []time.Time {
	return ticktest.Every(interval, f.Began, time.Now())
}

// Cut disconnects the clients from all nodes.
func (f *Fleet) Cut(clients ...*redlock.Client) {
	for _, n := range f.Nodes.Nodes() {
		n.Cut(clients...)
	}
}

// CutBetween disconnects the clients from all nodes between two offsets in minutes.
func (f *Fleet) CutBetween(from, to float64, clients ...*redlock.Client) {
	f.UntilMinute(from)
	f.Cut(clients...)
	f.UntilMinute(to)
	for _, n := range f.Nodes.Nodes() {
		n.Heal(clients...)
	}
}

// WantRunsAfter checks the offsets of the ticks that ran after the given one.
func (f *Fleet) WantRunsAfter(after time.Duration, want ...time.Duration) {
	f.Helper()
	fleettest.WantRunsAfter(f.T, &f.Record, f.At(0), after, want)
}

// OnMissed is the function for WithMissed.
func (f *Fleet) OnMissed(e schedule.TickEvent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.missed = append(f.missed, e)
}

// Missed returns the events of OnMissed.
func (f *Fleet) Missed() []schedule.TickEvent {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.missed
}

// Reports describes the events of OnMissed; see fleettest.DescribeReport.
func (f *Fleet) Reports() (all []string) {
	for _, e := range f.Missed() {
		all = append(all, fleettest.DescribeReport(e.Tick.At.Sub(f.At(0)), e.Err, e.Earlier))
	}
	return all
}

// CountReported returns how many ticks were reported as missed or lost.
func (f *Fleet) CountReported() (n int) {
	for _, e := range f.Missed() {
		n += 1 + e.Earlier
	}
	return n
}

// WantReports checks the result of Reports.
func (f *Fleet) WantReports(want ...string) {
	f.Helper()
	if got := f.Reports(); !slices.Equal(got, want) {
		f.Errorf("got the reports %q, want %q", got, want)
	}
}

// EverySecond returns a crontab.
func EverySecond() gocron.JobDefinition { return gocron.CronJob("* * * * * *", true) }

// EveryMinute returns a crontab.
func EveryMinute() gocron.JobDefinition { return gocron.CronJob("* * * * *", false) }

// EveryHour returns a crontab.
func EveryHour() gocron.JobDefinition { return gocron.CronJob("0 * * * *", false) }

// Names returns n different names.
func Names(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint("replica-", i))
	}
	return all
}
