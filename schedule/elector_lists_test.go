package schedule

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// electorOn returns an Elector whose client checks the lists of nodes, as on real servers.
func electorOn(t *testing.T, name string, nodes ...*fakenode.Node) (*Elector, *redlock.Client) {
	t.Helper()
	var links []redisnode.Node
	for _, n := range nodes {
		links = append(links, n.Link())
	}
	cfg := redlock.Config{Identity: name, Logger: slog.New(slog.DiscardHandler)}
	client, err := redlock.New(wiring.On(cfg, fakenode.Connected(links), clock.System{}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	e, err := NewElector(client, "cron")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	return e, client
}

// Both lists lead while their only shared node is down.
func TestAnElectorWithALaterListOfNodesDoesNotLead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var n []*fakenode.Node
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			n = append(n, fakenode.New(name+":6379"))
		}
		wantLeader := func(e *Elector, want bool) {
			t.Helper()
			if err := e.IsLeader(t.Context()); (err == nil) != want {
				t.Fatalf("IsLeader: got %v, want a leader: %v", err, want)
			}
		}
		n[0].Faults().Down(true)
		fleet, fleetClient := electorOn(t, "fleet", n[0], n[1], n[2])
		time.Sleep(time.Minute)
		later, laterClient := electorOn(t, "later", n[0], n[3], n[4])
		time.Sleep(time.Minute)
		wantLeader(later, true)

		n[0].Faults().Down(false)
		for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
			if errors.Is(laterClient.Nodes(t.Context())[0].Err, fault.OtherList) {
				break
			} else if time.Since(start) > 15*time.Second {
				t.Fatal("the later list is not refused")
			}
		}
		another, _ := electorOn(t, "another", n[0], n[3], n[4])
		for range 30 {
			wantLeader(later, false)
			wantLeader(fleet, true)
			wantLeader(another, false)
			time.Sleep(time.Second)
		}
		another.Close()
		fleet.Close()
		fleetClient.Close()
		time.Sleep(45 * time.Second)
		wantLeader(later, true)
	})
}
