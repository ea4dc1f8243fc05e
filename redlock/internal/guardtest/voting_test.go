package guardtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// Each event gives the only node a new replication ID. The first request after it is a lock of a
// client that knew the node, a renewal of that client, or a lock of a new client.
func TestQuarantineIsSkippedOnlyIfNoWriteWasLost(t *testing.T) {
	t.Parallel()
	type node = fakenode.Node
	aof := redlock.Config{TrustAOF: true}
	for name, c := range map[string]struct {
		cfg     redlock.Config
		server  fakenode.ServerConfig
		event   func(*node)
		votes   bool
		warning string
	}{
		"TrustAOF":        {cfg: aof, event: (*node).Restart, votes: true},
		"no TrustAOF":     {event: (*node).Restart},
		"TrustAOF, empty": {cfg: aof, event: (*node).RestartEmpty},
		"TrustAOF, not synced": {cfg: aof, server: fakenode.ServerConfig{NoAOF: true},
			event: (*node).Restart, warning: "appendfsync always"},
		"TrustAOF and TrustReplicas": {cfg: redlock.Config{TrustAOF: true, TrustReplicas: true},
			event: (*node).Restart, warning: "Unset one of the two"},
		"TrustAOF, promoted": {cfg: aof, event: (*node).Promote, warning: "or was one"},
		"same process":       {event: (*node).ChangeReplicationID, votes: true},
		"same process, once a replica": {
			event: func(n *node) { n.Demote(n); n.Promote(); n.ChangeReplicationID() }},
	} {
		for _, first := range []string{"lock", "renewal", "new client"} {
			t.Run(name+"/"+first, func(t *testing.T) {
				fixture.InBubble(t, 1, func(f *fixture.Fake) {
					log, cfg := &fixture.LogBuffer{}, c.cfg
					cfg.Logger = log.Logger()
					f.Nodes[0].SetServerConfig(c.server)
					u := f.User(cfg)
					held := f.MustLock(u, "held")
					time.Sleep(time.Millisecond)
					c.event(f.Nodes[0])
					switch first {
					case "renewal":
						_ = held.Extend(f.Context()) // fails if the node lost the key
					case "new client":
						if f.Nodes[0].Hash("ql:node") != nil { // or the fixture admits the node
							u = f.User(cfg)
						}
					}
					if err := f.TryLock(u, "free"); (err == nil) != c.votes {
						f.Errorf("the next lock: %v, want a vote: %v", err, c.votes)
					}
					if c.votes {
						f.WantErr(f.TryLock(f.User(cfg), "held"), redlock.ErrHeld)
					}
					warned := strings.Contains(log.String(), "although TrustAOF is set")
					if warned != (c.warning != "") || !strings.Contains(log.String(), c.warning) {
						f.Errorf("got log %q, want a warning with %q", log, c.warning)
					}
				})
			})
		}
	}
}

// A restart undoes CONFIG SET, and the server loads the file that it had stopped writing.
func TestTrustAOFGoesByTheSettingsBeforeTheRestart(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"switched off", "another client is first", "switched on again"} {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 1, func(f *fixture.Fake) {
				node, cfg := f.Nodes[0], redlock.Config{TrustAOF: true}
				u := f.User(cfg)
				show := func(config fakenode.ServerConfig) {
					node.SetServerConfig(config)
					time.Sleep(time.Minute)
					f.WantErr(u.Nodes(f.Context())[0].Err)
				}
				f.WarmUp(u)
				file := node.Snapshot()
				show(fakenode.ServerConfig{NoAOF: true})
				votes := name == "switched on again"
				if votes {
					show(fakenode.ServerConfig{})
					file = node.Snapshot()
				}
				time.Sleep(time.Second)
				u.Cut(0)
				node.SetServerConfig(fakenode.ServerConfig{})
				node.RestartFromSnapshot(file)
				if name == "another client is first" {
					f.WarmUp(f.User(cfg))
				}
				u.Heal(0)
				time.Sleep(5 * time.Second)
				if err := f.TryLock(u, "a"); (err == nil) != votes {
					f.Errorf("after the restart: %v, want a vote: %v", err, votes)
				}
				time.Sleep(time.Minute)
				node.Restart()
				f.MustLock(u, "after a run that synced")
			})
		})
	}
}

func TestClientWarnsOfALargerMaxTTL(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		log := &fixture.LogBuffer{}
		small := f.User(redlock.Config{TTL: 4 * time.Second, Logger: log.Logger()})
		large := f.User(redlock.Config{TTL: 30 * time.Second})
		f.WarmUp(large)
		f.WarmUp(small)
		want := "a client with MaxTTL 30s, and this client has 4s"
		if !strings.Contains(log.String(), want) {
			f.Errorf("got log %q, want %q", log, want)
		}
		f.WantErr(large.Close())
		f.WantErr(small.Admit(f.Context())) // the remedy
		if warnings := small.Nodes(f.Context())[0].Warnings; len(warnings) > 0 {
			f.Errorf("after Admit: got warnings %q, want none", warnings)
		}
	})
}

func TestNodeThatRefusesEveryLockDoesNotVote(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		for reply, want := range map[string]string{
			"CROSSSLOT Keys in request don't hash to the same slot": "hash tag",
			"ERR quota exceeded": "quota",
		} {
			f.Nodes[0].Refuse(reply, "writable")
			if err := u.Nodes(f.Context())[0].Err; !strings.Contains(fmt.Sprint(err), want) {
				f.Errorf("%s: got %v, want an error with %q", reply, err, want)
			}
		}
	})
}
