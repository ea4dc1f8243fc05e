package schedule

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

// If the claim of a report cost a tick, that tick's report would cost the next one, and so on.
func TestReportDoesNotWaitForOneSlowNode(t *testing.T) {
	withFleet(t, func(f *fleet) {
		client, err := f.nodes.Client(redlock.Config{NodeTimeout: 2 * time.Second})
		if err != nil {
			f.Fatal(err)
		}
		s, err := New(client, WithObserver(&Observer{Missed: f.missed.add}))
		if err != nil {
			f.Fatal(err)
		}
		r := &replica{Scheduler: s, fleet: f, name: "a", client: client}
		r.job("job", everySecond(), 0)
		r.Start()
		defer r.stop()
		f.sleepUntil(10500 * time.Millisecond)
		f.nodes.Node(2).Delay(1500 * time.Millisecond)
		f.nodes.Node(0).Cut(client)
		f.nodes.Node(1).Cut(client)
		f.sleepUntil(12500 * time.Millisecond)
		r.heal()
		f.sleepUntil(50500 * time.Millisecond)
		if missed := f.record.Missed("job", f.due(time.Second)[16:]); len(missed) > 0 {
			f.Errorf("%d ticks did not run after the outage, want none", len(missed))
		}
		if len(f.missed.all()) == 0 {
			f.Error("got no report, want one for the outage")
		}
	})
}

// The tick of minute 20 waits for a run. A scan closes it as skipped once minute 30 is due.
func TestSlowObserverOfASkippedTickHoldsUpNoOtherTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		var called atomic.Bool
		r := f.replica("a", 0,
			WithObserver(&Observer{Skipped: func(e TickEvent) {
				if errors.Is(e.Err, ErrTickOverlap) && !called.Swap(true) {
					f.sleepUntil(45 * time.Minute)
				}
			}}))
		var ranLast atomic.Bool
		_, err := r.Add("job", gocron.CronJob("10,20,30,40 0 * * *", false),
			func(_ context.Context, tick Tick) error {
				ranLast.Store(tick.At.Minute() == 40)
				f.sleepUntil(35 * time.Minute)
				return nil
			}, WithOverlap(OverlapWait))
		if err != nil {
			f.Fatal(err)
		}
		r.Start()
		f.sleepUntil(41 * time.Minute)
		if !called.Load() || !ranLast.Load() {
			f.Errorf("Skipped called: %v; minute 40 ran: %v; want both", called.Load(), ranLast.Load())
		}
		f.sleepUntil(46 * time.Minute)
		r.stop()
	})
}
