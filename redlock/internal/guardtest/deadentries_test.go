package guardtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// The primary has kept its number of servers on disk, so a shorter list does not lower it. And
// min-replicas-to-write would only make it refuse the writes of all applications.
func TestALonePrimaryThatRestartsWithItsDataNamesARemedyThatWorks(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.Nodes[0].ShowReplicas(2, 0)
		group := newListedGroup(f.Nodes[0], 3)
		client := processAt(f, group, redlock.Config{}).Client
		wantResumed(f.T, client)
		f.Nodes[0].ShowReplicas(0, 0)
		group.gone.Store(2)
		f.Nodes[0].Reboot()
		_, stop := tryFor(f.T, client, time.Minute)
		if strings.Contains(fmt.Sprint(stop), "#removing-redis-replicas") {
			return
		}
		group.servers.Store(1) // SENTINEL RESET
		group.gone.Store(0)
		if _, err := tryFor(f.T, client, time.Minute); err != nil {
			f.Errorf("the node said: %v\nafter that remedy, it says: %v", stop, err)
		}
	})
}
