package quorum_test

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

const job = "ql:job:j"

// claim makes one claim for the tick at that time.
func (l *lab) claim(at time.Time) quorum.Outcome {
	return l.Acquire(context.Background(), quorum.Claim{
		Name: job, Token: quorum.NewToken("lab"), TTL: time.Second,
		Until: time.Now().Add(2 * timeout), Tick: at.UnixMilli(), Life: time.Hour})
}

func (l *lab) commit(out quorum.Outcome, at time.Time) bool {
	l.t.Helper()
	ok, _, err := l.CommitTick(context.Background(), quorum.Commit{
		Name: job, Token: out.Token, Tick: at.UnixMilli(), Fencing: out.Fencing, State: "run",
		Grace: 10 * time.Second, Life: time.Hour, Started: out.Started, TTL: time.Second,
	}, out.Voters)
	if err != nil {
		l.t.Errorf("commit: %v", err)
	}
	return ok
}

func verdict(out quorum.Outcome) quorum.TickVerdict {
	v, _, _ := quorum.DecideTick(out.Reads, func(string) bool { return false })
	return v
}

func TestATickIsCommittedOnceAndReadByTheNext(t *testing.T) {
	inBubble(t, 5, func(l *lab) {
		at := time.Now()
		first := l.claim(at)
		if first.Verdict != quorum.Won || verdict(first) != quorum.TickFree {
			t.Fatalf("first claim: %v, tick %v", first.Verdict, verdict(first))
		}
		synctest.Wait() // those nodes commit, too, which granted after the claim was won
		first.Voters = first.Hold.Voters()
		if !l.commit(first, at) {
			t.Fatal("the commit did not reach a majority")
		}
		synctest.Wait()
		held := l.claim(at)
		if held.Verdict != quorum.Held || verdict(held) != quorum.TickTaken {
			t.Errorf("while claimed: %v, tick %v, want held and taken", held.Verdict, verdict(held))
		}
		l.release(first.Hold)
		second := l.claim(at)
		if second.Verdict != quorum.Won || verdict(second) != quorum.TickTaken {
			t.Errorf("afterwards: %v, tick %v, want won and taken", second.Verdict, verdict(second))
		}
		if l.commit(first, at) {
			t.Error("a commit went through without the claim")
		}
		l.release(second.Hold)
	})
}

func TestAnAcknowledgementAfterTheClaimsValidityDoesNotCount(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		at := time.Now()
		out := l.claim(at)
		time.Sleep(990 * time.Millisecond) // keys live for another 10 ms, the validity is over
		if l.commit(out, at) {
			t.Error("committed after the claim's validity")
		}
		time.Sleep(time.Second)
	})
}

func TestNodesVoteForATickOnlyWhenTheirClocksShowIt(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		out := l.claim(time.Now().Add(700 * time.Millisecond))
		if out.Verdict != quorum.NoQuorum || out.Early != 700*time.Millisecond {
			t.Errorf("700 ms early: %v, early by %v", out.Verdict, out.Early)
		}
		time.Sleep(out.Early)
		if out = l.claim(time.Now()); out.Verdict != quorum.Won {
			t.Errorf("on time: %v", out.Verdict)
		}
		l.release(out.Hold)
	})
}

// TestAClaimThatSeesAMarkWaitsForAllAnswers: the slow nodes may know whose tick it is.
func TestAClaimThatSeesAMarkWaitsForAllAnswers(t *testing.T) {
	inBubble(t, 5, func(l *lab) {
		at := time.Now()
		first := l.claim(at)
		first.Voters = 1<<0 | 1<<1 // a commit that reached two nodes, and died
		if l.commit(first, at) {
			t.Fatal("two of five are no majority")
		}
		l.release(first.Hold)
		synctest.Wait() // also on the node that is slow from now on
		slow := func(d time.Duration) func() time.Duration { return func() time.Duration { return d } }
		l.nodes[4].Faults().DelayReplies(slow(timeout / 2))
		out := l.claim(at)
		if out.Verdict != quorum.Won || verdict(out) != quorum.TickFree {
			t.Errorf("with all answers: %v, tick %v, want won and free", out.Verdict, verdict(out))
		}
		if !l.commit(out, at) {
			t.Error("a larger token does not write over the marks of the dead claimer")
		}
		l.release(out.Hold)
	})
}

// TestAClaimThatLeavesMarksDoesNotAskForThemAgain: if a node refused because of a mark, it would
// refuse again and again until the attempt ends.
func TestAClaimThatLeavesMarksDoesNotAskForThemAgain(t *testing.T) {
	inBubble(t, 5, func(l *lab) {
		at := time.Now()
		dead := l.claim(at)
		dead.Voters = 1<<0 | 1<<1
		l.commit(dead, at)
		l.release(dead.Hold)
		synctest.Wait()
		l.nodes[4].Faults().Down(true)
		for range 10 { // whoever leads a split vote would ask again: that is half of them
			began := time.Now()
			out := l.Acquire(context.Background(), quorum.Claim{Name: job, Token: quorum.NewToken("lab"),
				TTL: time.Second, Until: began.Add(2 * timeout), Tick: at.UnixMilli(), Life: time.Hour,
				Leave: true})
			if out.Verdict != quorum.Split || time.Since(began) > timeout {
				t.Errorf("%v after %v, want it split at once", out.Verdict, time.Since(began))
			}
			synctest.Wait()
		}
	})
}

func TestCommitAndConfirmEndWithTheirContext(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		at := time.Now()
		out := l.claim(at)
		for _, n := range l.nodes {
			n.Faults().Partition(true)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		ok, _, err := l.CommitTick(ctx, quorum.Commit{Name: job, Token: out.Token,
			Tick: at.UnixMilli(), Fencing: out.Fencing, State: "run", Started: out.Started,
			TTL: time.Second}, out.Voters)
		if ok || err != context.DeadlineExceeded {
			t.Errorf("commit: %v, %v", ok, err)
		}
		if got := l.ConfirmLease(ctx, out.Hold, 1, time.Second); got.Err == nil {
			t.Errorf("confirm: %+v", got)
		}
		l.Stop()
		if _, _, err := l.CommitTick(context.Background(), quorum.Commit{Name: job, Token: "t",
			State: "run"}, out.Voters); err != quorum.ErrStopped {
			t.Errorf("commit of a stopped engine: %v", err)
		}
		if got := l.ConfirmLease(context.Background(), out.Hold, 1, time.Second); got.Err == nil {
			t.Errorf("confirm of a stopped engine: %+v", got)
		}
	})
}

func TestConfirmLease(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		const guard = 500 * time.Millisecond
		ctx := context.Background()
		reading := func() int64 { return time.Now().UnixMilli() }
		first := l.won("lease")
		got := l.ConfirmLease(ctx, first.Hold, reading(), guard)
		if got.Verdict != quorum.HoldKept || got.TooNear {
			t.Errorf("the leader: %+v", got)
		}
		l.release(first.Hold)
		second := l.won("lease")
		if got := l.ConfirmLease(ctx, second.Hold, reading(), guard); got.Verdict ==
			quorum.HoldKept || !got.TooNear {
			t.Errorf("a new leader at the same moment: %+v, want too near", got)
		}
		if got := l.ConfirmLease(ctx, first.Hold, reading(), guard); got.Verdict !=
			quorum.HoldGone || got.Holder != second.Token {
			t.Errorf("the old leader: %+v, want gone to the new one", got)
		}
		time.Sleep(guard + time.Millisecond)
		if got := l.ConfirmLease(ctx, second.Hold, reading(), guard); got.Verdict !=
			quorum.HoldKept {
			t.Errorf("past the guard: %+v", got)
		}
		l.release(second.Hold)
	})
}

// TestARaiseLeavesAJobsMarksTheirLife: marks live for two intervals of their job. That can be
// longer than the week of a register, and a raise must not shorten it (T7).
func TestARaiseLeavesAJobsMarksTheirLife(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		const life = 62 * 24 * time.Hour
		ahead := time.Now().Add(time.Second).UnixMicro()
		for i, n := range l.nodes { // any two differ, so there is a raise
			token := strconv.FormatInt(ahead+int64(10*i), 10)
			n.SetHash("ql:h:"+job, map[string]string{"token": token}, life)
		}
		out := l.Acquire(context.Background(), quorum.Claim{
			Name: job, Token: quorum.NewToken("lab"), TTL: time.Second,
			Until: time.Now().Add(2 * timeout), Tick: time.Now().UnixMilli(), Life: life})
		if out.Verdict != quorum.Won || l.Counters().Raises.Load() == 0 {
			t.Fatalf("%v after %d raises, want won by a raise", out.Verdict, l.Counters().Raises.Load())
		}
		synctest.Wait()
		for i, n := range l.nodes {
			if left := n.TTL("ql:h:" + job); left < life-time.Minute {
				t.Errorf("node %d: marks live for %v, want %v", i, left, life)
			}
		}
		l.release(out.Hold)
	})
}
