package redlock_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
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
func (r *fixture) wantAfter(held *redlock.Lock, rival *process) {
	r.Helper()
	l, err := rival.Lock(r.withTimeout(time.Minute), "k")
	if err != nil {
		r.Fatal(err)
	}
	r.wantAtMostOneValid(held, l)
	if l.Token() <= held.Token() {
		r.Errorf("token %d after %d", l.Token(), held.Token())
	}
}

func TestANodeThatRefusesInfoVotesAtOnceAndKeepsNoKeyForever(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(r *fixture) {
		r.nodes[0].Refuse(infoRefused, "info")
		for _, name := range []string{"first client", "second client"} {
			r.mustLock(&r.process(redlock.Config{Prefix: "p:"}).user, name)
		}
		if r.nodes[0].Hash("p:ql:noinfo") == nil {
			r.Error("there is no ql:noinfo")
		}
		for _, key := range r.nodes[0].Keys() {
			// Without INFO, earlier releases count no vote from a node that has ql:node.
			if key.Name == "p:ql:node" || key.Left == fakenode.NoEnd {
				r.Errorf("key %q is ql:node, or never expires", key.Name)
			}
		}
	})
}

func TestIdleClientWithoutInfoStartsTheQuarantine(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(r *fixture) {
		r.nodes[0].Refuse(infoRefused, "info")
		a := r.process(redlock.Config{})
		held := r.mustLock(&a.user, "k", redlock.WithoutRenewal())
		flushAll(r.nodes[0])
		triggerHealthCheck(r.nodes[0])
		r.wantAfter(held, r.process(redlock.Config{}))
	})
}

func TestAdmitEndsTheQuarantineOfANodeThatRefusesInfo(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(r *fixture) {
		r.nodes[0].Refuse(infoRefused, "info")
		a := r.process(redlock.Config{})
		r.warmUp(&a.user)
		flushAll(r.nodes[0])
		r.wantNoVote(r.tryLock(&a.user, "k"))
		r.wantErr(a.Admit(r.Context()))
		r.mustLock(&a.user, "k")
	})
}

// The snapshot has the guard record but not the lock, so only the full guard detects the restart.
func TestTransientInfoErrorDoesNotDisableTheGuard(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(r *fixture) {
		n := r.nodes[0]
		n.Refuse("ERR backend is not ready", "info")
		a := r.process(redlock.Config{})
		r.warmUp(&a.user)
		n.Refuse("", "info")
		triggerHealthCheck(n)
		if n.Hash("ql:node") == nil {
			r.Fatal("the idle client has not asked for INFO again")
		}
		time.Sleep(time.Minute)
		if s := a.Nodes(r.Context())[0]; s.GuardOff || len(s.Warnings) > 0 || s.Err != nil {
			r.Errorf("got %+v, want a vote under the full guard", s)
		}
		if log := a.log.String(); strings.Contains(log, "restarted") {
			r.Errorf("the log reports a restart that did not happen:\n%s", log)
		}
		before := n.Snapshot()
		held := r.mustLock(&r.process(redlock.Config{}).user, "k", redlock.WithoutRenewal())
		n.RestartFromSnapshot(before)
		r.wantAfter(held, a)
	})
}

func TestAClientThatGetsInfoLateDoesNotPauseTheOthers(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(r *fixture) {
		n := r.nodes[0]
		n.Refuse(infoRefused, "info")
		a := r.process(redlock.Config{})
		r.warmUp(&a.user)
		r.admitAll() // as a client with more permissions would
		n.Refuse("", "info")
		triggerHealthCheck(n)
		r.mustLock(&a.user, "k")
	})
}
