package timeline

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// HasEnded reports whether the result of a tick's run is recorded, including its duration.
func HasEnded(t ledger.TickStatus) bool {
	return t.Status == ledger.StatusFailed || t.EndedWithoutFailure()
}

// HasNoResult reports whether a replica took a tick without a run lock and has recorded no result.
func HasNoResult(t ledger.TickStatus) bool {
	return t.Status == ledger.StatusTaken && t.Began.IsZero()
}

// StartOf returns when the run of a tick started or, if that is unknown, its scheduled time.
func StartOf(t ledger.TickStatus) time.Time {
	if !t.Began.IsZero() {
		return t.Began
	}
	claimed := time.UnixMicro(int64(t.Token)) // a fencing token encodes the time of its claim
	if (t.Rerun || HasNoResult(t)) && claimed.After(t.At) {
		return claimed
	}
	return t.At
}

// EndOf returns when the run of a tick ended. It requires HasEnded(t).
func EndOf(t ledger.TickStatus) time.Time { return t.Began.Add(t.Took) }
