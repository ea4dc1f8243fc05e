package guardtest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests of a node that refuses INFO from the first contact on.

const infoRefused = "NOPERM this user has no permissions to run the 'info' command"

// triggerHealthCheck makes all clients check the node. With fake nodes, only a broken subscription
// triggers a health check.
func triggerHealthCheck(n *fakenode.Node) {
	time.Sleep(time.Second)
	n.BreakListeners()
	synctest.Wait()
}

// wantAfter fails the test unless other gets "k" only after held has ended, with a larger token.
func wantAfter(f *fixture.Fake, held *redlock.Lock, other *fixture.Process) {
	f.Helper()
	l, err := other.Lock(f.WithTimeout(time.Minute), "k")
	if err != nil {
		f.Fatal(err)
	}
	f.WantAtMostOneValid(held, l)
	if l.Token() <= held.Token() {
		f.Errorf("token %d after %d", l.Token(), held.Token())
	}
}

// The snapshot has the guard record but not the lock, so only the full guard detects the restart.
func TestTransientInfoErrorDoesNotDisableTheGuard(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		n := f.Nodes[0]
		n.Refuse("ERR backend is not ready", "info")
		a := f.Process(redlock.Config{})
		f.WantNoVote(f.TryLock(&a.User, "k"))
		n.Refuse("", "info")
		triggerHealthCheck(n)
		if n.Hash("ql:node") == nil {
			f.Fatal("the idle client has not asked for INFO again")
		}
		time.Sleep(time.Minute)
		if s := a.Nodes(f.Context())[0]; s.GuardOff || len(s.Warnings) > 0 || s.Err != nil {
			f.Errorf("got %+v, want a vote under the full guard", s)
		}
		before := n.Snapshot()
		held := f.MustLock(&f.Process(redlock.Config{}).User, "k", redlock.WithoutRenewal())
		n.RestartFromSnapshot(before)
		wantAfter(f, held, a)
	})
}

// A flakyLogin fails some batches as go-redis does after a failed login: every command has its
// error.
type flakyLogin struct {
	redisnode.Node
	err     fixture.ErrorReply
	failing uint // bit i is set if request i fails
	sent    atomic.Uint32
}

func (n *flakyLogin) nextFails() bool {
	request := n.sent.Add(1) - 1
	return n.failing&(1<<request) != 0
}

func (n *flakyLogin) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	if n.nextFails() {
		return redisinfo.ServerInfo{}, n.err
	}
	return n.Node.Describe(ctx)
}

func (n *flakyLogin) Exec(ctx context.Context, batch *redisnode.Batch) error {
	if !n.nextFails() {
		return n.Node.Exec(ctx, batch)
	}
	for i := range batch.Calls {
		batch.Calls[i].Err = n.err
	}
	if batch.WantReplication {
		batch.ReplicationErr = n.err
	}
	return nil
}

// The test tries every combination of failures among the first six requests of a new client.
func TestFailedLoginsDoNotEndAQuarantine(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ login string }{
		"an outage": {login: "ERR the token service is down"},
		"a denial":  {login: "NOPERM no 'select'"},
	} {
		t.Run(name, func(t *testing.T) {
			for failing := range uint(1 << 6) {
				fixture.InBubble(t, 1, func(f *fixture.Fake) {
					n := f.Nodes[0]
					node := &flakyLogin{Node: n.Link(), err: fixture.ErrorReply(c.login), failing: failing}
					late := processAt(f, node, redlock.Config{})
					if _, err := late.Lock(f.WithTimeout(5*time.Second), "k"); err == nil {
						f.Errorf("failures %06b: got a lock during the quarantine", failing)
					}
				})
			}
		})
	}
}

// A node does not vote while INFO fails.
func TestGuardWithoutInfo(t *testing.T) {
	t.Parallel()
	t.Run("refused at first contact: no vote, and the remedy", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			f.Nodes[0].Refuse(infoRefused, "info")
			a := f.Process(redlock.Config{})
			if err := f.TryLock(&a.User, "k"); !strings.Contains(fmt.Sprint(err), "allow INFO") {
				f.Errorf("got %v, want the advice to allow INFO", err)
			}
		})
	})
	t.Run("refused at first contact, with a guard record: no vote", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			for _, n := range f.Nodes {
				n.Refuse("NOPERM this user has no permissions to run the 'info' command", "info")
			}
			a := f.Process(redlock.Config{})
			f.WantNoVote(f.TryLock(&a.User, "k"))
			f.WantKeys("k", 0)
		})
	})
	t.Run("refused later: no vote until INFO works again", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			a := f.Process(redlock.Config{})
			f.WarmUp(&a.User)
			for _, text := range []string{"NOPERM no 'info'", "ERR unknown command 'info'", "LOADING"} {
				f.Nodes[0].Refuse(text, "info")
				f.Nodes[1].Refuse(text, "info")
				for range 3 {
					f.WantNoVote(f.TryLock(&a.User, "k"))
				}
				time.Sleep(time.Second)
				f.WantKeys("k", 0)
				f.Nodes[0].Refuse("", "info")
				f.Nodes[1].Refuse("", "info")
				f.WantErr(f.MustLock(&a.User, "k").Unlock(f.Context()))
				synctest.Wait()
			}
		})
	})
}

// The answer to an acquire counts only together with the INFO after it.
func TestPartialPipelineIsNotAVote(t *testing.T) {
	t.Parallel()
	for lost := range 3 {
		t.Run(fmt.Sprintf("replies=%d", lost), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				f.AdmitAll()
				a := f.Process(redlock.Config{})
				f.WarmUp(&a.User)
				for _, n := range f.Nodes[:2] {
					n.Faults().BreakReplies(func(of int) int {
						return min(of-1, lost)
					})
				}
				f.WantNoVote(f.TryLock(&a.User, "k"))
				for _, n := range f.Nodes {
					n.Faults().Clear()
				}
				time.Sleep(3 * time.Second)
				f.WantKeys("k", 0)
			})
		})
	}
}
