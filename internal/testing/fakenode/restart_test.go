package fakenode_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/nodetest"
)

func TestPausedNodeExecutesInArrivalOrder(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Pause()
		f.wantNoReply(acquire(mine))
		f.wantNoReply(acquire(theirs))
		f.wantNoReply(release(mine))
		f.wantNoReply(acquire(theirs))
		f.wantHolder("")
		var seen []string
		f.OnExecuted(func(e fakenode.Executed) { seen = append(seen, e.Script+" "+e.Reply[:1]) })
		f.Resume()
		want := "[acquire + acquire - release + acquire +]"
		if got := fmt.Sprint(seen); got != want {
			f.Errorf("executed: got %s, want %s", got, want)
		}
		f.wantHolder(theirs)
	})
}

func TestResumeAnswersWaitingSenders(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Pause()
		time.AfterFunc(300*time.Millisecond, f.Resume)
		f.wantReplies("+", 300*time.Millisecond, acquire(mine))
	})
}

func TestFlushLosesDataAndKeepsIDs(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.wantReplies("+", 0, acquire(mine))
		replid, run := f.ReplicationID(), f.RunID()
		f.Flush()
		if keys := f.Keys(); len(keys) != 0 {
			f.Errorf("keys: got %v, want none", keys)
		}
		if f.ReplicationID() != replid || f.RunID() != run {
			f.Error("the replication ID or the run ID changed")
		}
	})
}

func TestRestartFromSnapshot(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.wantReplies("+", 0, acquire(mine))
		synctest.Sleep(time.Second)
		old := f.Snapshot()
		f.wantReplies("+", 0, release(mine))
		f.wantReplies("+", 0, acquire(theirs))
		counter, _ := f.HGet(keys.Hash, "token")
		for range 2 { // a snapshot can be reused
			f.RestartFromSnapshot(old)
			f.wantHolder(mine)
			if got, _ := f.HGet(keys.Hash, "token"); got == counter {
				f.Error("the fencing counter was not restored")
			}
			if left := f.TTL(keys.Lock); left != ttl-time.Second {
				f.Errorf("TTL: got %v, want %v", left, ttl-time.Second)
			}
			f.wantReplies("+", 0, release(mine))
		}
		synctest.Sleep(ttl)
		f.RestartFromSnapshot(old)
		f.wantHolder("") // the key has expired by now
	})
}

func TestRestartFailsQueuedRequests(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Pause()
		time.AfterFunc(100*time.Millisecond, f.Restart)
		start := time.Now()
		if _, err := f.send(f.Node, acquire(mine)); err == nil {
			f.Error("got no error")
		}
		if took := time.Since(start); took != 100*time.Millisecond {
			f.Errorf("took %v, want 100 ms", took)
		}
		f.wantHolder("")
		f.wantReplies("+", 0, acquire(mine)) // the restart also ended the pause
	})
}

func TestRequestInFlightReachesRestartedNode(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().DelayRequests(fakenode.Fixed(100 * time.Millisecond))
		time.AfterFunc(50*time.Millisecond, f.RestartEmpty)
		f.wantReplies("+", 100*time.Millisecond, acquire(mine))
	})
}

func TestRestartBetweenCallsFailsBatch(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.OnExec(func(script string, args []string) {
			if script == "extend" {
				f.RestartEmpty()
			}
		})
		f.wantError(f.Node, acquire(mine), extend(mine), acquire(mine))
		f.wantHolder("")
		if n := f.Count("acquire"); n != 1 {
			f.Errorf("acquires seen: got %d, want 1", n)
		}
	})
}

func TestQuarantinedNodeDoesNotVote(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.wantReplies("+", 0, acquire(mine))
		f.QuarantineOnRestart(ttl)
		f.RestartEmpty()
		start := f.Now()
		f.wantReplies("~", 0, acquire(theirs))
		synctest.Sleep(ttl - 1)
		batch := batchOf(acquire(theirs))
		if err := f.Exec(f.Context(), batch); err != nil {
			f.Fatal(err)
		}
		reply, err := script.ParseAcquire(batch.Calls[0].Reply)
		if err != nil || reply.Letter != script.Quarantined {
			f.Fatalf("got %q, %v; want '~'", batch.Calls[0].Reply, err)
		}
		since, from := time.Duration(start.UnixNano()), time.Duration(start.Add(ttl).UnixNano())
		if reply.Since != since || reply.VotesFrom != from || reply.MaxTTL != ttl {
			f.Errorf("got %+v, want since %v, from %v, max %v", reply, since, from, ttl)
		}
		synctest.Sleep(1)
		f.wantReplies("+", 0, acquire(theirs))
	})
}

func TestQuarantineEndIsTokenFloor(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.QuarantineOnRestart(ttl)
		f.RestartEmpty()
		end := f.Now().Add(ttl)
		synctest.Sleep(ttl + time.Second)
		low := nodetest.Acquire{Keys: keys, Token: mine, TTL: ttl, Proposed: 1,
			Allowance: ttl / 2, FloorAge: week / 2, CounterTTL: week, MaxTTL: ttl}
		f.wantReplies("+", 0, low.Command())
		if got, _ := f.HGet(keys.Hash, "token"); got != fmt.Sprint(end.UnixMicro()) {
			f.Errorf("fencing counter: got %s, want %d", got, end.UnixMicro())
		}
	})
}

func TestReplicaCopiesPrimaryAndIsReadOnly(t *testing.T) {
	inBubble(t, func(f *fixture) {
		replica := fakenode.New("node 2")
		f.wantReplies("+", 0, acquire(mine))
		replica.Demote(f.Node)
		r := &fixture{f.T, replica}
		if r.ReplicationID() != f.ReplicationID() {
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
		if text := r.replication(); r.ReplicationID() == f.ReplicationID() ||
			!strings.Contains(text, "role:master\r\n") ||
			!strings.Contains(text, "master_replid2:"+f.ReplicationID()) {
			f.Errorf("after the promotion: got %q", text)
		}
		r.wantReplies("++", 0, extend(mine), release(mine))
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
