package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

func init() { fleetSource = fleetCase.sourceOption }

// editedRows is how many rows the Source has besides the measured jobs. They are never due. Each
// second one of them is edited: it gets another time or, in every second edit, another name.
const editedRows = 100

func (f fleetCase) sourceOption(start time.Time, task fleetTask) schedule.Option {
	var measured []schedule.Job
	byName := make(map[string]schedule.Job)
	for i := range f.jobs {
		row := schedule.Job{Name: fleetJob(i), When: gocron.CronJob(f.crontab(start, i), true),
			Run: task, Options: []schedule.JobOption{schedule.WithStartAt(start)}}
		measured, byName[row.Name] = append(measured, row), row
	}
	return schedule.WithSource(func(_ context.Context, names ...string) (rows []schedule.Job, _ error) {
		if len(names) == 0 {
			rows = slices.Clone(measured)
		}
		for _, name := range names {
			if row, ok := byName[name]; ok {
				rows = append(rows, row)
			}
		}
		if len(names) > 0 && len(rows) == len(names) { // most lookups; they must cost little
			return rows, nil
		}
		for now, age := time.Now().Unix(), int64(0); age < editedRows; age++ {
			edited, name := now-age, now-age
			if edited%2 == 0 {
				name %= editedRows
			}
			crontab := fmt.Sprint(edited%59, " ", (start.UTC().Hour()+12)%24, " * * *")
			rows = append(rows, schedule.Job{Name: fmt.Sprint("edited/", name), Run: task,
				When: gocron.CronJob(crontab, false), Since: time.Unix(edited, 0)})
		}
		return rows, nil
	}, 20*time.Second)
}
