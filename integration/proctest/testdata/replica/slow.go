package main

import (
	"errors"
	"flag"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

var plain = flag.Bool("plain", false,
	"jobs have no options, and the replica also writes an event for each report")

// Releases are built without this file. Its init runs after those of the other files.
func init() {
	ofJob, ofScheduler := options, schedulerOptions
	options = func(i int) []schedule.JobOption {
		if *plain {
			return nil
		}
		return ofJob(i)
	}
	schedulerOptions = func() []schedule.Option {
		if !*plain {
			return ofScheduler()
		}
		return []schedule.Option{
			schedule.WithObserver(&schedule.Observer{Missed: onMissed, Skipped: onSkipped})}
	}
}

// onMissed writes one event for each tick of a report.
func onMissed(e schedule.TickEvent) {
	for range 1 + e.Earlier {
		write("reported", e.Tick, time.Now())
	}
}

func onSkipped(e schedule.TickEvent) {
	if errors.Is(e.Err, schedule.ErrTickOverlap) {
		write("skipped", e.Tick, time.Now())
	}
}
