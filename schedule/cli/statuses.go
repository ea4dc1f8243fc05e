package cli

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

var statusMeanings = [...]string{
	ledger.StatusUnknown: "Redis is unavailable, or has no data for that time",
	ledger.StatusOpen:    "no replica runs it yet; also shown as queued, interrupted or owed",
	ledger.StatusRunning: "a replica is running it; also shown as retrying",
	ledger.StatusTaken:   "a replica took it, and no result is recorded; also shown as retrying",
	ledger.StatusDone:    "its run returned no error",
	ledger.StatusFailed:  "its run returned an error, panicked, was interrupted, or ended without its lock",
	ledger.StatusSkipped: "not run, because the previous run was still in progress",
	ledger.StatusMissed:  "no replica ran it; with catch-up, also shown as waiting or dropped",
	ledger.StatusLost:    "it may have run fully, partly or not at all",
	ledger.StatusPaused:  "not run, because the job was paused",
	ledger.StatusGivenUp: "it was owed, and never runs",
}

// tickStatusHelp returns the part of -help that explains the statuses of a tick.
func tickStatusHelp() string {
	var b strings.Builder
	b.WriteString("\nThe statuses of a tick, in text and in JSON:\n")
	for i, meaning := range statusMeanings {
		status := ledger.Status(i)
		fmt.Fprintf(&b, "  %-10s %-9s %s\n", status.Word(), status, meaning)
	}
	b.WriteString("jobs -status accepts these words, and also 'manual run', rerun and '[paused]'.\n")
	return b.String()
}

// The labels that the column STATUS can have before a tick's word.
const (
	labelManual ledger.Word = "manual run"
	labelRerun  ledger.Word = "rerun"
	labelOwes   ledger.Word = "owes"
	labelPaused ledger.Word = "[paused]" // of a job; without the brackets, it is a tick's status
)

// otherWords are what -status accepts besides the statuses.
var otherWords = []ledger.Word{
	ledger.WordRetrying, ledger.WordOwed, ledger.WordQueued, ledger.WordInterrupted,
	ledger.WordWaiting, ledger.WordDropped, labelManual, labelRerun, labelOwes,
}

// parseStatus reads a status as text or JSON shows it, or another word of the column STATUS. For
// the latter, the status is StatusUnknown.
func parseStatus(text string) (ledger.Word, ledger.Status, error) {
	if strings.EqualFold(text, string(labelPaused)) {
		return labelPaused, ledger.StatusUnknown, nil
	}
	var known []string
	for i := range statusMeanings {
		status := ledger.Status(i)
		if sameLetters(text, string(status.Word())) || sameLetters(text, status.String()) {
			return status.Word(), status, nil
		}
		known = append(known, shellWord(string(status.Word())))
	}
	for _, word := range otherWords {
		if sameLetters(text, string(word)) {
			return word, ledger.StatusUnknown, nil
		}
		known = append(known, shellWord(string(word)))
	}
	return "", ledger.StatusUnknown, errors.New("use one of " + strings.Join(known, ", "))
}

// sameLetters compares two words without their case, spaces and punctuation.
func sameLetters(a, b string) bool {
	keep := func(r rune) rune {
		if unicode.IsSpace(r) || unicode.IsPunct(r) {
			return -1
		}
		return r
	}
	return strings.EqualFold(strings.Map(keep, a), strings.Map(keep, b))
}

// hasWord reports whether a word of parseStatus applies to a job, to its last tick, or to its
// run in progress.
func hasWord(h ledger.JobHistory, word ledger.Word) bool {
	last, hasTick := h.Last()
	run, isRunning := runInProgress(h)
	if isRunning && (word == run.Word() || word == ledger.WordRunning) {
		return true
	}
	switch word {
	case labelOwes, ledger.WordOwed:
		return h.Owed.Ticks > 0 || last.Owed
	case labelManual:
		return last.Manual || run.Manual
	case labelRerun:
		return last.Rerun || run.Rerun
	case labelPaused:
		return h.Pause.Pause().InForce()
	}
	return hasTick && (word == last.Word() || word == last.Status.Word())
}
