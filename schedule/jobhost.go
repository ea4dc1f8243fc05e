package schedule

import (
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
)

// A jobHost implements recovery.Host for a job of a Scheduler.
type jobHost struct {
	d      *dispatcher
	job    *job
	retire func()
}

func (h *jobHost) Removed() bool    { return h.job.isRemoved() }
func (h *jobHost) BeginClaim() bool { return h.d.life.claims.Enter() }
func (h *jobHost) EndClaim()        { h.d.life.claims.Leave() }

// Running also counts the runs of a removed job of the same name.
func (h *jobHost) Running() bool { return h.d.runner.Running.Has(h.job.name) }

func (h *jobHost) StartRun(g *claim.Grant) { h.d.startLate(h.job, g) }

func (h *jobHost) Report(r *recovery.Report) { h.d.reporter.Closed(&h.job.spec, r) }

func (h *jobHost) Skipped(at time.Time, err error) { h.d.reportSkipped(h.job, at, err) }

func (h *jobHost) Retire() { h.retire() }
