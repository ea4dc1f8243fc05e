package status

import "github.com/quorumlock/quorumlock/internal/jobs/ledger"

// A legend is the set of statuses that the bars of a page show.
type legend map[ledger.Word]bool

// A legendEntry explains one kind of bar.
type legendEntry struct {
	Word           ledger.Word
	State, Meaning string
}

// meanings has a tooltip for each status that is not self-explanatory.
var meanings = map[ledger.Word]string{
	ledger.WordMissed:      "No replica ran the tick",
	ledger.WordLost:        "The replica crashed during the run, or Redis lost the tick's record",
	ledger.WordSkipped:     "The previous run was still in progress",
	ledger.WordPaused:      "The job was paused",
	ledger.WordWaiting:     "The tick was missed, and waits for its catch-up run",
	ledger.WordOwed:        "The job runs exactly once, and the tick has not committed yet",
	ledger.WordDropped:     "An operator dropped the catch-up run",
	ledger.WordGivenUp:     "An operator gave up the owed tick",
	ledger.WordRetrying:    "A call has failed, and the run continues",
	ledger.WordQueued:      "The tick waits for a free slot, or for the previous run",
	ledger.WordNoResult:    "Whether the run succeeded is not recorded",
	ledger.WordUnknown:     "Redis is unavailable, or has no data for that time",
	ledger.WordInterrupted: "The tick waits for its next attempt",
	ledger.WordOpen:        "No replica has taken the tick yet",
}

// Entries returns the statuses, the worst first.
func (l legend) Entries() (all []legendEntry) {
	for _, word := range worstFirst {
		if l[word] {
			all = append(all, legendEntry{word, classOf(word), meanings[word]})
		}
	}
	return all
}
