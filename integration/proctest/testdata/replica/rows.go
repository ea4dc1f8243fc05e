package main

import (
	"context"
	"flag"
	"fmt"
	"time"
	_ "time/tzdata"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

var rows = flag.Int("rows", 0, "number of rows, each with a zone and a spread")

// Releases before 402d2d71 have no Source, and are built without this file.
func init() {
	schedulerOptions = func() []schedule.Option {
		if *rows == 0 {
			return nil
		}
		return []schedule.Option{schedule.WithSource(readRows, 20*time.Second)}
	}
}

func readRows(context.Context, ...string) (all []schedule.Job, err error) {
	zone, err := time.LoadLocation("America/New_York")
	for i := range *rows {
		all = append(all, schedule.Job{Name: fmt.Sprint("row-", i), Run: run,
			When: gocron.CronJob("*/5 * * * * *", true),
			Options: []schedule.JobOption{schedule.WithZone(zone), schedule.WithSpread(5 * time.Second),
				schedule.WithCatchUp(10, time.Hour)}})
	}
	return all, err
}
