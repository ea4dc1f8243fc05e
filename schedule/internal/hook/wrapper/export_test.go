package wrapper

import "github.com/go-co-op/gocron/v2"

const MaxImmediateJobs = maxImmediateJobs

type NoMonitor = noMonitor

// Sizes returns how much a scheduler keeps of its jobs.
func Sizes(scheduler gocron.Scheduler) map[string]int {
	s := scheduler.(*lockedScheduler)
	listed := len(s.Jobs())
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	s.turns.mu.Lock()
	defer s.turns.mu.Unlock()
	return map[string]int{"jobs in gocron": listed, "jobs": len(s.table.jobs),
		"names": len(s.table.names), "immediate jobs": s.table.immediate, "queues": len(s.turns.queues)}
}
