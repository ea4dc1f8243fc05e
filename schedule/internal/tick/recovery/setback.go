package recovery

import (
	"log/slog"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// setbackLogInterval is the time between two warnings, because a setback can last for days.
const setbackLogInterval = 10 * time.Minute

// A setbackLog warns that ticks do not run because the nodes' clocks were set back. One warning
// covers all jobs. Only passes use it, so it has no lock.
type setbackLog struct {
	logger      *slog.Logger
	nextWarning time.Time
}

// check logs a warning if the argument blockedUntil, the time up to which no tick can run, is more
// than ledger.MinSetback in the future. It logs at most once in setbackLogInterval.
func (l *setbackLog) check(blockedUntil, now time.Time) {
	if blockedUntil.Sub(now) <= ledger.MinSetback || time.Now().Before(l.nextWarning) {
		return
	}
	l.nextWarning = time.Now().Add(setbackLogInterval)
	l.logger.Warn("schedule: the nodes' clocks were set back, and ticks that they had passed do not"+
		" run; restart the replicas, and if this warning returns, follow"+
		" docs/on-call.md#the-nodes-clocks-were-set-back",
		"until", blockedUntil.UTC().Truncate(time.Second))
}
