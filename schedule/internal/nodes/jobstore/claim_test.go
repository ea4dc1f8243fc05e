package jobstore_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/nodes/nodelist"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

const job = "ql:job:j"

// claim makes one claim for the tick at that time.
func (f *fixture) claim(at time.Time) jobstore.Outcome {
	return f.store.Claim(context.Background(), jobstore.Claim{
		Name: job, Token: vote.NewToken("test"), TTL: time.Second,
		Deadline: time.Now().Add(2 * timeout), Tick: at.UnixMilli(), Retention: time.Hour})
}

func (f *fixture) commit(out jobstore.Outcome, at time.Time) bool {
	f.t.Helper()
	ok, _, err := f.store.CommitTick(context.Background(), jobstore.Commit{
		Name: job, Token: out.Token, Tick: at.UnixMilli(), Fencing: out.Fencing, State: "run",
		Grace: 10 * time.Second, Retention: time.Hour, Started: out.Started, TTL: time.Second,
	}, out.Voters)
	if err != nil {
		f.t.Errorf("commit: %v", err)
	}
	return ok
}

func verdict(out jobstore.Outcome) vote.TickVerdict {
	v, _, _ := vote.DecideTick(out.Reads, func(string) bool { return false })
	return v
}

func TestATickIsCommittedOnceAndReadByTheNext(t *testing.T) {
	withEngine(t, 5, func(f *fixture) {
		at := time.Now()
		first := f.claim(at)
		if first.Verdict != vote.Won || verdict(first) != vote.TickFree {
			t.Fatalf("first claim: %v, tick %v", first.Verdict, verdict(first))
		}
		synctest.Wait() // also commit on the nodes that granted after the claim was won
		first.Voters = first.Hold.Voters()
		if !f.commit(first, at) {
			t.Fatal("the commit did not reach a majority")
		}
		synctest.Wait()
		held := f.claim(at)
		if held.Verdict != vote.Held || verdict(held) != vote.TickTaken {
			t.Errorf("while claimed: %v, tick %v, want held and taken", held.Verdict, verdict(held))
		}
		f.release(first.Hold)
		second := f.claim(at)
		if second.Verdict != vote.Won || verdict(second) != vote.TickTaken {
			t.Errorf("afterwards: %v, tick %v, want won and taken", second.Verdict, verdict(second))
		}
		if f.commit(first, at) {
			t.Error("a commit went through without the claim")
		}
		f.release(second.Hold)
	})
}

func TestEvictedRecordProvesNothing(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		f.nodes[0].SetHash("ql:node", map[string]string{"since": "1"}, 0)
		at := time.Now()
		first := f.claim(at)
		if !f.commit(first, at) {
			t.Fatal("the first commit failed")
		}
		f.release(first.Hold)
		f.nodes[0].Delete("ql:h:" + job)
		second := f.claim(at)
		if got := verdict(second); got != vote.TickUndecided {
			t.Errorf("got the verdict %v, want undecided", got)
		}
		read, _ := f.store.ReadJob(context.Background(), "j")
		if got := read.Tick(at.UnixMilli(), second.Voters)[0]; !got.Forgot {
			t.Errorf("got %+v, want lost data", got)
		}
		if f.commit(second, at) {
			t.Error("the tick was committed again")
		}
		f.release(second.Hold)
	})
}

func TestAnAcknowledgementAfterTheClaimsValidityDoesNotCount(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		at := time.Now()
		out := f.claim(at)
		time.Sleep(990 * time.Millisecond) // the keys live for 10 ms more, but the validity is over
		if f.commit(out, at) {
			t.Error("committed after the claim's validity")
		}
		time.Sleep(time.Second)
	})
}

func TestNodesVoteForATickOnlyWhenTheirClocksShowIt(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		out := f.claim(time.Now().Add(700 * time.Millisecond))
		if out.Verdict != vote.NoQuorum || out.Early != 700*time.Millisecond {
			t.Errorf("700 ms early: %v, early by %v", out.Verdict, out.Early)
		}
		time.Sleep(out.Early)
		if out = f.claim(time.Now()); out.Verdict != vote.Won {
			t.Errorf("on time: %v", out.Verdict)
		}
		f.release(out.Hold)
	})
}

// The slow nodes may know whose tick it is.
func TestClaimThatSeesARecordWaitsForAllAnswers(t *testing.T) {
	withEngine(t, 5, func(f *fixture) {
		at := time.Now()
		first := f.claim(at)
		first.Voters = 1<<0 | 1<<1 // the replica dies after committing on two nodes
		if f.commit(first, at) {
			t.Fatal("two of five are no majority")
		}
		f.release(first.Hold)
		synctest.Wait() // let the release reach the node that is about to be slow
		slow := func(d time.Duration) func() time.Duration { return func() time.Duration { return d } }
		f.nodes[4].Faults().DelayReplies(slow(timeout / 2))
		out := f.claim(at)
		if out.Verdict != vote.Won || verdict(out) != vote.TickFree {
			t.Errorf("with all answers: %v, tick %v, want won and free", out.Verdict, verdict(out))
		}
		if !f.commit(out, at) {
			t.Error("a larger token does not overwrite the dead replica's records")
		}
		f.release(out.Hold)
	})
}

// The claim lock blocks the job's other ticks while its claim waits.
func TestClaimOfATakenTickDoesNotWaitForASlowNode(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		if took := f.timeClaimOfTakenTick(vote.NewToken("test"), timeout/2); took != 0 {
			t.Errorf("the claim took %v, want 0", took)
		}
	})
}

// The commit of a rerun replaces the record only on the nodes that have answered.
func TestClaimOfARerunWaitsForASlowNode(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		token := ledger.RequestOwner(vote.NewToken("test"),
			jobscript.Control{Kind: jobscript.ControlRerun})
		if took := f.timeClaimOfTakenTick(token, timeout/2); took != timeout/2 {
			t.Errorf("the claim took %v, want %v", took, timeout/2)
		}
	})
}

// timeClaimOfTakenTick commits a tick on all nodes, and delays the replies of one node. It returns
// how long another claim of the tick then takes.
func (f *fixture) timeClaimOfTakenTick(token string, delay time.Duration) time.Duration {
	f.t.Helper()
	at := time.Now()
	first := f.claim(at)
	synctest.Wait() // let all nodes grant the claim
	first.Voters = first.Hold.Voters()
	if !f.commit(first, at) {
		f.t.Fatal("the commit did not reach a majority")
	}
	f.release(first.Hold)
	synctest.Wait()
	f.nodes[0].Faults().DelayReplies(func() time.Duration { return delay })
	began := time.Now()
	out := f.store.Claim(context.Background(), jobstore.Claim{Name: job, Token: token,
		TTL:      time.Second,
		Deadline: began.Add(2 * timeout), Tick: at.UnixMilli(), Retention: time.Hour})
	if out.Verdict != vote.Won || verdict(out) != vote.TickTaken {
		f.t.Fatalf("got %v, tick %v, want won and taken", out.Verdict, verdict(out))
	}
	defer f.release(out.Hold)
	return time.Since(began)
}

// A node that refused because of a tick record would keep refusing until the bid ends.
func TestClaimThatYieldsToARecordDoesNotAskAgain(t *testing.T) {
	withEngine(t, 5, func(f *fixture) {
		at := time.Now()
		dead := f.claim(at)
		dead.Voters = 1<<0 | 1<<1
		f.commit(dead, at)
		f.release(dead.Hold)
		synctest.Wait()
		f.nodes[4].Faults().Down(true)
		for range 10 { // the leader of a split vote would ask again, and we lead half the time
			began := time.Now()
			out := f.store.Claim(context.Background(), jobstore.Claim{Name: job,
				Token: vote.NewToken("test"),
				TTL:   time.Second, Deadline: began.Add(2 * timeout), Tick: at.UnixMilli(),
				Retention:     time.Hour,
				YieldToRecord: true})
			if out.Verdict != vote.Split || time.Since(began) > timeout {
				t.Errorf("%v after %v, want it split at once", out.Verdict, time.Since(began))
			}
			synctest.Wait()
		}
	})
}

func TestCommitAndConfirmEndWithTheirContext(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		at := time.Now()
		out := f.claim(at)
		for _, n := range f.nodes {
			n.Faults().Partition(true)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		ok, _, err := f.store.CommitTick(ctx, jobstore.Commit{Name: job, Token: out.Token,
			Tick: at.UnixMilli(), Fencing: out.Fencing, State: "run", Started: out.Started,
			TTL: time.Second}, out.Voters)
		if ok || err != context.DeadlineExceeded {
			t.Errorf("commit: %v, %v", ok, err)
		}
		if got := f.ConfirmLease(ctx, out.Hold, command.Mark{}); got.Err == nil {
			t.Errorf("confirm: %+v", got)
		}
		f.group.Stop()
		if _, _, err := f.store.CommitTick(context.Background(), jobstore.Commit{Name: job, Token: "t",
			State: "run"}, out.Voters); err != member.ErrStopped {
			t.Errorf("commit of a stopped engine: %v", err)
		}
		if got := f.ConfirmLease(context.Background(), out.Hold, command.Mark{}); got.Err == nil {
			t.Errorf("confirm of a stopped engine: %+v", got)
		}
	})
}

// Tick records are kept for two intervals of their job, which can be longer than the TTL of a
// fencing counter. A raise must not shorten that time.
func TestRaiseKeepsTheRetentionOfTickRecords(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		const life = 62 * 24 * time.Hour
		ahead := time.Now().Add(time.Second).UnixMicro()
		for i, n := range f.nodes { // all counters differ, which forces a raise
			token := strconv.FormatInt(ahead+int64(10*i), 10)
			n.SetHash("ql:h:"+job, map[string]string{"token": token}, life)
		}
		out := f.store.Claim(context.Background(), jobstore.Claim{
			Name: job, Token: vote.NewToken("test"), TTL: time.Second,
			Deadline: time.Now().Add(2 * timeout), Tick: time.Now().UnixMilli(), Retention: life})
		if out.Verdict != vote.Won || f.group.Counters().Raises.Load() == 0 {
			t.Fatalf("%v after %d raises, want won by a raise", out.Verdict,
				f.group.Counters().Raises.Load())
		}
		synctest.Wait()
		for i, n := range f.nodes {
			if left := n.TTL("ql:h:" + job); left < life-time.Minute {
				t.Errorf("node %d: tick records live for %v, want %v", i, left, life)
			}
		}
		f.release(out.Hold)
	})
}

func TestCommitOnAMinorityFails(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		at := time.Now()
		out := f.claim(at)
		synctest.Wait()
		out.Voters = out.Hold.Voters()
		f.nodes[1].Faults().Partition(true)
		f.nodes[2].Faults().Partition(true)
		if f.commit(out, at) {
			t.Error("committed on one of three nodes")
		}
		time.Sleep(time.Second)
	})
}

// The first node grants the claim. Then the last one reports a larger MaxTTL, which puts the first
// back into quarantine.
func TestRevokedVoteIsNoGrantInTheReadsOfAClaim(t *testing.T) {
	withGuardedEngine(t, 5, func(f *fixture) {
		f.group.Survey(f.t.Context()) // starts each node's quarantine; a bid may leave nodes out
		f.group.Admit(f.t.Context(), all(5)&^1)
		time.Sleep(2 * ttl)
		other := member.NewGroup([]redisnode.Node{f.nodes[4].Link()},
			guard.Settings{Limits: timing.Fixed(timeout),
				MaxTTL: time.Hour, DriftFactor: 0.01, Clock: clock.System{}, Guard: true})
		defer other.Close(context.Background())
		other.Survey(f.t.Context()) // stores its MaxTTL
		f.nodes[4].Faults().DelayReplies(fakenode.Fixed(timeout / 10))
		for _, n := range f.nodes[1:4] {
			n.Faults().DelayReplies(fakenode.Fixed(timeout / 5))
		}
		out := f.claim(time.Now())
		if got := out.Reads[0]; out.Verdict != vote.Won || !got.Answered || got.Granted {
			t.Errorf("got %v and %+v, want won and an answer without a grant", out.Verdict, got)
		}
	})
}

// A majority of a list that may be unsafe proves nothing about the tick.
func TestAClaimThatTheListVoidsShowsNoRecords(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		lists := nodelist.NewWatch(f.group, "test", []string{"n1"},
			func([]nodelist.List, []member.NodeErr) {})
		f.nodes[0].Faults().LoseRequests(func() bool { return true })
		lists.Start()
		synctest.Wait()
		f.nodes[0].Faults().Clear()
		store := jobstore.New(f.group, quorum.New(f.group, lists))
		out := store.Claim(f.t.Context(), jobstore.Claim{Name: job, Token: vote.NewToken("test"),
			TTL: time.Second, Deadline: time.Now().Add(timeout / 2), Tick: time.Now().UnixMilli(),
			Retention: time.Hour})
		if f.count(0, "claim") == 0 || out.Verdict != vote.NoQuorum || out.Reads[0].Answered {
			t.Errorf("got %v and %+v after %d claims, want no quorum and no record after one",
				out.Verdict, out.Reads, f.count(0, "claim"))
		}
		time.Sleep(timeout) // the check of the lists ends
	})
}

// The votes arrive at once, but the client's first check of the lists waits for lost requests. If
// the claim won after Stop, it could commit a tick that the replica no longer runs.
func TestStopEndsAClaimThatWaitsForTheLists(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		lists := nodelist.NewWatch(f.group, "test", []string{"n1", "n2", "n3"},
			func([]nodelist.List, []member.NodeErr) {})
		for _, n := range f.nodes {
			n.Faults().LoseRequests(func() bool { return true })
		}
		lists.Start()
		synctest.Wait()
		for _, n := range f.nodes {
			n.Faults().Clear()
		}
		store, began := jobstore.New(f.group, quorum.New(f.group, lists)), time.Now()
		time.AfterFunc(timeout/4, f.group.Stop)
		out := store.Claim(f.t.Context(), jobstore.Claim{Name: job, Token: vote.NewToken("test"),
			TTL: time.Second, Deadline: began.Add(4 * timeout), Tick: began.UnixMilli(),
			Retention: time.Hour})
		took := time.Since(began)
		if out.Verdict == vote.Won || !errors.Is(out.Err, member.ErrStopped) || took != timeout/4 {
			t.Errorf("got %v and %v after %v, want ErrStopped after %v",
				out.Verdict, out.Err, took, timeout/4)
		}
		time.Sleep(4 * timeout) // the lost requests time out
	})
}
