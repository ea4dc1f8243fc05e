package slots

import "time"

// A Status describes the limit on this replica's concurrent runs. Without a limit, only catch-up
// runs need slots.
type Status struct {
	Limit   int           // of WithConcurrency, or gocron's limit; 0 if there is none
	InUse   int           // by runs, and by claims in progress
	Waiting int           // ticks, catch-up runs and further attempts
	Longest time.Duration // the longest wait in progress
}
