package ledger

import (
	"testing"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

func TestTooLateNeedsMajority(t *testing.T) {
	t.Parallel()
	const inTime, late = 1000, 1001
	for _, c := range []struct {
		name  string
		times []int64 // 0 means no answer
		want  bool
	}{
		{"all in time", []int64{inTime, inTime, inTime}, false},
		{"one fast clock", []int64{late, inTime, inTime}, false},
		{"two of three", []int64{late, late, inTime}, true},
		{"two answers of five", []int64{late, late, 0, 0, 0}, false},
		{"three answers of five", []int64{late, late, late, 0, 0}, true},
	} {
		try := Try{GraceEnd: inTime}
		for _, at := range c.times {
			try.Reads = append(try.Reads, vote.Read{Answered: at != 0, Time: at})
		}
		if got := DecideTry(try, noneIsOurs).Step == StepTooLate; got != c.want {
			t.Errorf("%s: too late: got %v, want %v", c.name, got, c.want)
		}
	}
}
