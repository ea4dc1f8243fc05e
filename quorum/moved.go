package quorum

import "github.com/quorumlock/quorumlock/internal/ledger"

// Types that moved to package ledger. These aliases remain until all callers import that package.
type (
	JobHistory = ledger.JobHistory
	Reading    = ledger.Reading
	TickFate   = ledger.TickFate
)
