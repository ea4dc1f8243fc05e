package fakenode_test

import (
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestALostRequestRunsOnAForkAndLeavesTheNodeAlone(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.wantReplies("+", 0, acquire(mine))
		var lost fakenode.Request
		f.OnSent(func(r fakenode.Request) { lost = r })
		f.Faults().LoseRequests(fakenode.Always)
		f.wantNoReply(acquire(theirs))
		fork := f.Fork(keys.Lock)
		for _, want := range []string{"-", "+"} {
			if got, err := fork.Run(lost); !strings.HasPrefix(got, want) {
				f.Errorf("got %q, %v; want %q", got, err, want)
			}
			fork.Skip(ttl)
		}
		f.wantHolder(mine)
	})
}

func TestOnRestartShowsTheOldProcess(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.wantReplies("+", 0, acquire(mine))
		id := f.ReplicationID()
		var old fakenode.Fork
		f.OnRestart(func(last fakenode.Fork) { old = last })
		f.RestartEmpty()
		if holder, _ := old.Get(keys.Lock); holder != mine || old.ReplicationID() != id {
			f.Errorf("got %q on %s, want %q on %s", holder, old.ReplicationID(), mine, id)
		}
	})
}
