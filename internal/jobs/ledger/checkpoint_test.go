package ledger

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

func TestFailureOnAMinorityHidesNoLaterAttempt(t *testing.T) {
	t.Parallel()
	node := func(attempt int, outcome string) *jobscript.Job {
		return &jobscript.Job{Time: time.Hour,
			Ticks: []jobscript.Tick{{At: 1000, Result: jobscript.RunResult{
				Fencing: uint64(attempt) * 1e6, Attempt: attempt, Outcome: outcome, Owner: "web/x.k.c"}}}}
	}
	started, at := node(3, jobscript.OutcomeTry), time.UnixMilli(1000)
	runs := NewSnapshot([]*jobscript.Job{node(2, jobscript.OutcomeFail), started, started}).Runs()
	if got := runs.Find(at); got.Attempt != 3 || got.Began.IsZero() || runs.NewestToken(at) != 3e6 {
		t.Errorf("got attempt %d with the token %d, want the third", got.Attempt, got.Token)
	}
}

// Only one node has the failure. While that node is down, a replica that has the job with
// WithAttempts instead of WithExactlyOnce takes the run for crashed, and retries it.
func TestAttemptWithoutACheckpointHidesNoFailure(t *testing.T) {
	t.Parallel()
	first := committed("08:00", withCheckpoint).inState(jobscript.StateTry)
	retried := intact.with(first.retriedAt("08:01", byB))
	runs := NewSnapshot(jobsOf(intact.with(first.failedWith("timeout")), retried, retried)).Runs()
	if got := runs.Find(timeAt("08:00")); got.Status != StatusFailed || !got.HasCheckpoint {
		t.Errorf("got %q by %s, want the failure of the run with a checkpoint", got, got.Owner)
	}
}
