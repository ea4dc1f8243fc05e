package jobscript

import (
	"fmt"
	"strings"
	"time"
)

// A Retry is what a node stores about a run whose function has failed and is called again.
type Retry struct {
	Fencing uint64    // of the run's claim
	Failed  int       // how many calls have failed
	Next    time.Time // when the following call starts
	Err     string    // of the last failed call
}

// String encodes the retry for retry.lua.
func (r Retry) String() string {
	return fmt.Sprintf("%d %d %d\n%s", r.Fencing, r.Failed, r.Next.UnixMilli(), r.Err)
}

// parseRetry is the inverse of Retry.String. It returns the zero value for any other text.
func parseRetry(text string) Retry {
	head, message, _ := strings.Cut(text, "\n")
	var fields [3]string
	var numbers [3]int64
	if !split(head, fields[:]) || !parseNumbers(fields[:], numbers[:]) {
		return Retry{}
	}
	return Retry{Fencing: uint64(numbers[0]), Failed: int(numbers[1]),
		Next: time.UnixMilli(numbers[2]).UTC(), Err: message}
}
