package main

import (
	"flag"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

var mixed = flag.Bool("mixed", false, "jobs 0 to 3 have no option, catch-up, attempts, and both")

// Release 101c196 lacks these options and is built without this file. Later releases include it.
func init() {
	catchUp, attempts := schedule.WithCatchUp(100, time.Hour), schedule.WithAttempts(3)
	options = func(i int) []schedule.JobOption {
		if *mixed {
			return [][]schedule.JobOption{nil, {catchUp}, {attempts}, {catchUp, attempts}}[i%4]
		}
		return []schedule.JobOption{attempts}
	}
}
