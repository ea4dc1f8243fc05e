package fakenode_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestReplicaCopiesPrimaryAndIsReadOnly(t *testing.T) {
	inBubble(t, func(f *fixture) {
		replica := fakenode.New("node 2")
		f.wantReplies("+", 0, acquire(mine))
		replica.Demote(f.Node)
		r := &fixture{f.T, replica}
		if r.Identity() != f.Identity() {
			f.Error("the replica's replication ID differs from the primary's")
		}
		if text := r.replication(); !strings.Contains(text, "role:slave\r\n") {
			f.Errorf("INFO replication: got %q", text)
		}
		time.Sleep(time.Second) // so that extend has something to write
		r.wantReplies("-eee", 0, extend(theirs), acquire(theirs), extend(mine), release(mine))
		f.wantReplies("+", 0, release(mine))
		r.wantHolder(mine)
		r.Promote()
		if text := r.replication(); r.Identity() == f.Identity() ||
			!strings.Contains(text, "role:master\r\n") ||
			!strings.Contains(text, "master_replid2:"+f.Identity()) {
			f.Errorf("after the promotion: got %q", text)
		}
		r.wantReplies("++", 0, extend(mine), release(mine))
	})
}

func TestINFOReportsReplicas(t *testing.T) {
	inBubble(t, func(f *fixture) {
		if text := f.replication(); !strings.Contains(text, "connected_slaves:0\r\n") ||
			strings.Contains(text, "min_slaves") {
			f.Errorf("got %q", text)
		}
		f.ShowReplicas(2, 1)
		if text := f.replication(); !strings.Contains(text, "connected_slaves:2\r\n") ||
			!strings.Contains(text, "min_slaves_good_slaves:2\r\n") {
			f.Errorf("got %q", text)
		}
	})
}

func TestFullNodeStillExtendsAndReleases(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.wantReplies("+", 0, acquire(mine))
		f.SetFull(true)
		f.wantReplies("e++e", 0, acquire(theirs), extend(mine), release(mine), acquire(theirs))
		f.SetFull(false)
		f.wantReplies("+", 0, acquire(theirs))
	})
}
