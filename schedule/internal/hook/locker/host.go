package locker

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

// errNoLateRun ends a call of gocron for which the scan has started no run.
var errNoLateRun = fmt.Errorf("%w: this replica has no tick to repeat now", claim.ErrTickTaken)

// ClaimLate keeps its caller's place in gocron while a scan claims an unfired tick, a catch-up run
// or a further attempt. Call it after Starter.OfferLateRun.
func (c *Claims) ClaimLate(ctx context.Context, j Job) (*runs.Task, error) {
	t := c.tracker.find(j.Key)
	if t == nil {
		return nil, errNoLateRun
	}
	t.host.waiting.Add(1)
	defer t.host.waiting.Add(-1)
	t.ScanSoon()
	granted := make(place, 1)
	select {
	case t.host.places <- granted:
		if g := <-granted; g != nil {
			return c.open(j, g), nil
		}
	case <-time.After(recovery.MaxPassInterval):
	case <-ctx.Done():
	}
	return nil, errNoLateRun
}

// A place is a call of ClaimLate. It receives one grant, which may be nil.
type place chan *claim.Grant

// A host implements recovery.Host and recovery.Gate for a job of the user's scheduler. A late run
// is claimed inside a call of gocron, so gocron's Shutdown waits for that claim.
type host struct {
	tracker *tracker
	key     Key
	spec    *spec.Spec
	offset  ledger.Offset // see Job.localOffset

	places   chan place   // from ClaimLate to Reserve
	waiting  atomic.Int32 // calls of ClaimLate
	reserved place        // only scans use it; may be nil
	offered  bool         // the present scan has asked gocron for a place
}

func (*host) Removed() bool    { return false }
func (*host) BeginClaim() bool { return true }
func (*host) EndClaim()        {}

func (h *host) Running() bool { return h.tracker.config.Running.Has(h.key.Name) }
func (h *host) Retire()       { h.tracker.list.Retire(h.key) }

func (h *host) Report(r *recovery.Report) {
	if h.offset.Known && !r.Manual {
		r.Offset = h.offset
	}
	h.tracker.reporter.Closed(h.spec, r)
}

// Skipped is never called, because no tick is left to the scans while it waits for a run.
func (*host) Skipped(time.Time, error) {}

func (h *host) Reserve() (release func()) {
	h.offered = false
	select {
	case h.reserved = <-h.places:
	default:
	}
	return func() { h.StartRun(nil) }
}

// Admits asks gocron only once in a scan. If a limit dropped a second call, that call could use up
// the request of the first, and the run would wait for another scan.
func (h *host) Admits() bool {
	if h.reserved == nil && !h.offered && h.waiting.Load() == 0 {
		h.offered = true
		h.tracker.starter.OfferLateRun(h.key)
	}
	return h.reserved != nil
}

func (h *host) StartRun(g *claim.Grant) {
	if h.reserved != nil {
		h.reserved <- g
		h.reserved = nil
	}
}
