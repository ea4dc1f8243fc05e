package quorum_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// CONFIG SET breaks no connection.
func TestTheSteadyContactReadsOldFactsAgain(t *testing.T) {
	guarded(t, 1, func(l *lab) {
		l.Attend()
		l.admit()
		for _, step := range []struct {
			policy   string
			after    time.Duration
			warnings int
		}{
			{"allkeys-lru", 10 * time.Second, 0},
			{"allkeys-lru", 10 * time.Second, 1},
			{"", 20 * time.Second, 0},
		} {
			l.nodes[0].SetNature(fakenode.Nature{Evicts: step.policy})
			time.Sleep(step.after)
			l.Visit(0)
			if got := l.Standing(0).Warnings; len(got) != step.warnings {
				t.Errorf("%+v: got warnings %q", step, got)
			}
		}
	})
}
