package ledger

// A Word is what people read for the status of a tick: on the page, in the command's text and in
// the log. Programs get Status.String instead, whose values must not change.
type Word string

// The word for each Status.
const (
	WordUnknown   Word = "unknown"
	WordOpen      Word = "open"
	WordRunning   Word = "running"
	WordNoResult  Word = "no result" // not "taken", because every run takes its tick
	WordSucceeded Word = "succeeded"
	WordFailed    Word = "failed"
	WordSkipped   Word = "skipped"
	WordMissed    Word = "missed"
	WordLost      Word = "lost"
	WordPaused    Word = "paused"
	WordGivenUp   Word = "given up"
)

// The words that refine a Status.
const (
	WordRetrying    Word = "retrying"    // running or no result, after a call has failed
	WordOwed        Word = "owed"        // open until it commits, and no replica has tried it
	WordQueued      Word = "queued"      // open, and waits for the previous run or a slot
	WordInterrupted Word = "interrupted" // open, and waits for its next attempt
	WordWaiting     Word = "waiting"     // missed, and waits for its catch-up run
	WordDropped     Word = "dropped"     // missed, and an operator has dropped its catch-up run
)

var statusWords = [...]Word{
	StatusUnknown: WordUnknown,
	StatusOpen:    WordOpen,
	StatusRunning: WordRunning,
	StatusTaken:   WordNoResult,
	StatusDone:    WordSucceeded,
	StatusFailed:  WordFailed,
	StatusSkipped: WordSkipped,
	StatusMissed:  WordMissed,
	StatusLost:    WordLost,
	StatusPaused:  WordPaused,
	StatusGivenUp: WordGivenUp,
}

// Word returns the word for the status.
func (s Status) Word() Word {
	if int(s) >= len(statusWords) {
		return WordUnknown
	}
	return statusWords[s]
}

// Word returns the most specific word for the tick.
func (t TickStatus) Word() Word {
	switch {
	case t.FailedCalls > 0 && !t.RetryIsOld:
		return WordRetrying
	case t.IsUntried():
		return WordOwed
	case t.Waiting:
		return WordWaiting
	case t.WaitsForRun:
		return WordQueued
	case t.DroppedBy != "":
		return WordDropped
	case t.IsInterrupted():
		return WordInterrupted
	}
	return t.Status.Word()
}
