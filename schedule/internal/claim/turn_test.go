package claim

import (
	"errors"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/roster"
)

// A replica leaves a tick to another only if a majority has the record. Otherwise an owner that
// died during its commit would make the tick missed.
func TestTurnEndsAsTakenOnlyAfterCommitOnMajority(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		for _, c := range []*Claimer{f.a, f.b} {
			r := roster.New(t.Context(), *c.Access)
			c.Rank = r.NewJob(c.Job, "", false)
			go r.Run(func() []*roster.Job { return []*roster.Job{c.Rank} })
		}
		for i := range 20 {
			time.Sleep(2 * time.Second)
			tick, nodes := tickAt(time.Now()), []int{i % 3, (i + 1) % 3}[:1+i%2]
			committed := f.c.commitOn(t, tick, f.c.acquireOnly(t, tick), nodes...)
			err := errors.Join(f.a.AwaitTurn(t.Context(), tick), f.b.AwaitTurn(t.Context(), tick))
			if errors.Is(err, ErrTickTaken) != committed {
				t.Errorf("with a record on the nodes %v: got %v", nodes, err)
			}
		}
	})
}
