package promise_test

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// Released replicas store these texts, and decide by them how a run has ended.
func TestThePrefixesOfStoredErrorsKeepTheirWords(t *testing.T) {
	t.Parallel()
	for got, want := range map[string]string{
		ledger.NotStarted:             "not started: ",
		ledger.NotRepeated:            "not repeated, because its checkpoint has committed: ",
		ledger.Panicked:               "schedule: run panicked: ",
		ledger.ErrInterrupted.Error(): "the run was interrupted",
	} {
		if got != want {
			t.Errorf("got %q, want %q, which is part of the stored format", got, want)
		}
	}
}
