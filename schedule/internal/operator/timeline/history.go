package timeline

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// A History is what the nodes have stored about one job.
type History struct {
	ledger.JobHistory
	// Recent is Ticks in the order that shows a job's health: without paused, waiting, queued,
	// dropped and untried ticks, and with a rerun at the time when it started; see recentTicks.
	Recent []ledger.TickStatus

	erased []ledger.TickStatus // those of Ticks that the nodes have lost; see failuresToKeep

	Succeeded time.Time // the end of the last successful run, even if the nodes dropped its tick
	Overlaps  bool      // runs take no run lock, so a tick without a result is unfinished
	Read      bool      // a majority has answered at least once
}

// Update merges a newly read history. Without a majority, it only adds finished runs to the known
// ticks: a result on one node proves that the run ended, but a missing result proves nothing. An
// alert must not resolve just because nodes have failed.
func (h *History) Update(latest ledger.JobHistory, majority bool) {
	if majority || !h.Read {
		h.erased = h.failuresToKeep(latest)
		latest.Ticks = append(latest.Ticks, h.erased...)
		h.JobHistory = latest
		h.Read = majority
	} else {
		ends := slices.DeleteFunc(latest.Ticks,
			func(t ledger.TickStatus) bool { return !HasEnded(t) })
		all := append(ends, h.Ticks...)
		slices.SortStableFunc(all, func(a, b ledger.TickStatus) int {
			if a.At.Equal(b.At) && (a.Rerun || b.Rerun) {
				return cmp.Compare(b.Token, a.Token) // a node that missed the rerun has the old result
			}
			return b.At.Compare(a.At)
		})
		all = slices.CompactFunc(all, func(a, b ledger.TickStatus) bool { return a.At.Equal(b.At) })
		h.Ticks = all[:min(len(all), max(len(h.Ticks), ledger.MaxTicks))]
	}
	h.Recent = recentTicks(h.Ticks)
	for _, t := range h.Ticks {
		end := EndOf(t)
		if t.RepeatsFinishedRun() { // alerts compare Succeeded with the last failure; see recentTicks
			end = t.At
		}
		if t.Status == ledger.StatusDone && end.After(h.Succeeded) {
			h.Succeeded = end
		}
	}
}

// recentTicks returns the value of History.Recent.
func recentTicks(ticks []ledger.TickStatus) []ledger.TickStatus {
	ignored := func(t ledger.TickStatus) bool {
		byOperator := t.Status == ledger.StatusPaused || t.DroppedBy != ""
		isPending := t.Waiting || t.WaitsForRun || t.IsUntried()
		return byOperator || isPending
	}
	if !slices.ContainsFunc(ticks, func(t ledger.TickStatus) bool { return t.Rerun || ignored(t) }) {
		return ticks
	}
	position := func(t ledger.TickStatus) time.Time {
		// Suppose that Monday's tick succeeds, Tuesday's fails, and Monday's runs again on Wednesday.
		// Its second success does not show that Tuesday's fault is gone.
		succeededTwice := t.RepeatsFinishedRun() && t.EndedWithoutFailure()
		if t.Rerun && !succeededTwice {
			return StartOf(t)
		}
		return t.At
	}
	ticks = slices.DeleteFunc(slices.Clone(ticks), ignored)
	slices.SortStableFunc(ticks, func(a, b ledger.TickStatus) int {
		return position(b).Compare(position(a))
	})
	return ticks
}

// failuresToKeep returns the known failures if the nodes no longer have any tick, as after they
// lost their data. Data loss must not resolve an alert.
func (h *History) failuresToKeep(latest ledger.JobHistory) []ledger.TickStatus {
	if len(latest.Ticks) > 0 {
		return nil
	}
	failures := h.Failures()
	slices.SortFunc(failures, func(a, b ledger.TickStatus) int { return b.At.Compare(a.At) })
	return failures
}

// IsErased reports whether only this replica's memory still has a tick.
func (h *History) IsErased(t ledger.TickStatus) bool { return slices.Contains(h.erased, t) }

// IsPaused reports whether the job is paused.
func (h *History) IsPaused() bool { return h.Pause.Pause().InForce() }
