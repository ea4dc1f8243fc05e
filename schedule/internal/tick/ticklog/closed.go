package ticklog

import (
	"log/slog"
	"sync"
	"time"
)

// ExitTime is how long a program that exits may take from closing its client or Elector to the end
// of its scheduler. It is gocron's default stop timeout.
const ExitTime = 10 * time.Second

// A closedWarning warns once of a scheduler that outlives its client. The zero value is ready.
type closedWarning struct {
	mu       sync.Mutex // guards the fields below
	timer    *time.Timer
	canceled bool
}

// arm is called when a tick has met the closed client. The warning follows after ExitTime.
func (w *closedWarning) arm(logger *slog.Logger) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil || w.canceled {
		return
	}
	w.timer = time.AfterFunc(ExitTime, func() {
		logger.Warn("schedule: the client is closed, so no job runs on this replica",
			"advice", "call the client's Close only after the scheduler's Shutdown: look for a defer"+
				" in a function that has returned")
	})
}

// cancel is called when the scheduler has ended.
func (w *closedWarning) cancel() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.canceled = true
	if w.timer != nil {
		w.timer.Stop()
	}
}
