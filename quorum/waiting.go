package quorum

import (
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// WriteWaiting replaces the list of a job's missed ticks that wait for a catch-up run, and of its
// ticks that wait for the previous run. It does not block and reports no outcome. The write is not
// retried: the caller's next read shows a failure.
func (e *Engine) WriteWaiting(job string, ticks []time.Time, forRun ...time.Time) {
	words := make([]string, len(ticks))
	for i, at := range ticks {
		words[i] = strconv.FormatInt(at.UnixMilli(), 10)
	}
	for _, at := range forRun {
		words = append(words, script.WaitsForRun+strconv.FormatInt(at.UnixMilli(), 10))
	}
	e.submitWrite(&pendingWrite{engine: e,
		command: e.commands.WriteResult(job, "!", strings.Join(words, " "), "", "", 0)})
}

// WriteRetry stores the last failed call of the run of a tick, given in ms. It does not block and
// reports no outcome. The write is not retried, because one node is enough to show it.
func (e *Engine) WriteRetry(job string, tick int64, retry script.Retry) {
	field := "r" + strconv.FormatInt(tick, 10)
	e.submitWrite(&pendingWrite{engine: e,
		command: e.commands.WriteResult(job, field, retry.String(), "", "", 0)})
}
