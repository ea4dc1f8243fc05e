package inspect

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/operator/timeline"
)

// oneJob is a Replica that only knows its job's name.
type oneJob struct{ Replica }

func (oneJob) LocalNames() []string { return []string{"0"} }

// The cache has no Engine, so a read would panic.
func TestTheHistoriesOfManyJobsAreReusedForLonger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(*testing.T) {
		s := &Cache{replica: oneJob{},
			local: Histories{Jobs: make(map[string]*timeline.History), ended: time.Now()}}
		for i := range 50_000 {
			s.local.Jobs[fmt.Sprint(i)] = nil
		}
		time.Sleep(9 * time.Second)
		s.readLocal()
	})
}
