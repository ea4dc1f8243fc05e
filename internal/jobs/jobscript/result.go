package jobscript

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A RunResult is the stored result of one run of a tick.
type RunResult struct {
	Fencing uint64 // the claim's fencing token
	Attempt int
	Outcome string // one of the Outcome constants
	Began   time.Time
	Took    time.Duration
	Owner   string // owner token of the claim
	Err     string
}

// The outcomes of a run.
const (
	OutcomeOK   = "ok"
	OutcomeFail = "fail"
	OutcomeEnd  = "end"  // the run finished, but whether it succeeded is unknown
	OutcomeSkip = "skip" // no run, because the previous run was still in progress; or see StatePause
	OutcomeTry  = "try"  // no result yet: a retry has started; see commit.lua
	OutcomeLost = "lost" // no result was stored, and a replica reported that; see commit.lua
)

// String encodes the result for result.lua.
func (c RunResult) String() string {
	return fmt.Sprintf("%d %d %s %d %d %s\n%s", c.Fencing, c.Attempt, c.Outcome, c.Began.UnixMilli(),
		c.Took.Milliseconds(), c.Owner, c.Err)
}

// parseRunResult is the inverse of RunResult.String.
func parseRunResult(text string) (c RunResult, err error) {
	head, message, _ := strings.Cut(text, "\n")
	var fields [6]string
	if !split(head, fields[:]) {
		return RunResult{}, script.BadReply(text)
	}
	var numbers [4]int64
	for i, at := range []int{0, 1, 3, 4} {
		if numbers[i], err = strconv.ParseInt(fields[at], 10, 64); err != nil {
			return RunResult{}, script.BadReply(text)
		}
	}
	return RunResult{Fencing: uint64(numbers[0]), Attempt: int(numbers[1]), Outcome: fields[2],
		Began: time.UnixMilli(numbers[2]).UTC(), Took: script.ToDuration(numbers[3], time.Millisecond),
		Owner: fields[5], Err: message}, nil
}
