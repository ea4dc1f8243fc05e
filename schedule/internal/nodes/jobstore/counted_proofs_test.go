package jobstore_test

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A proof is a row of TestEveryProofGetsEveryCheck.
type proof struct {
	name   string
	basis  basis
	counts func(*trial) bool // raises the doubt, and reports whether the first node still counts
}

// A basis is what a proof takes a node's reply for.
type basis int

const (
	newVote    basis = iota // the node has granted the lock to no other client
	heldKey                 // the node's earlier vote still stands
	plainRead               // the server has this data
	plainWrite              // the server has changed its data
)

var proofs = []proof{
	{"acquire", newVote, func(s *trial) bool {
		s.dependOnDoubt()
		_, err := s.client.TryLock(s.Context(), "new")
		return err == nil
	}},
	{"await", newVote, func(s *trial) bool {
		claim := trialClaim()
		claim.Subscription = s.engine.Listen(claim.Name, time.Now())
		s.dependOnDoubt()
		return s.engine.Acquire(s.Context(), claim).Verdict == vote.Won
	}},
	{"repair", newVote, func(s *trial) bool {
		won := s.win(trialClaim())
		s.nodes[0].Delete(trialName)
		s.raiseDoubt()
		won.Hold.Repair(1<<0, trialTTL, won.Fencing)
		s.settle()
		return won.Hold.Voters().Has(0)
	}},
	{"detach", newVote, func(s *trial) bool { // a handle lists the nodes that Resume may count
		s.raiseDoubt()
		return s.win(trialClaim()).Hold.HandOver().Has(0)
	}},
	{"claim", newVote, func(s *trial) bool {
		s.dependOnDoubt()
		return s.store.Claim(s.Context(), trialTick()).Verdict == vote.Won
	}},

	{"raise", heldKey, func(s *trial) bool {
		ahead := fmt.Sprint(time.Now().Add(time.Second).UnixMicro())
		s.nodes[1].SetHash("ql:h:"+trialName, map[string]string{"token": ahead}, time.Hour)
		s.nodes[2].Faults().Down(true)
		s.first.beforeRaise.Store(new(s.raiseDoubt))
		return s.engine.Acquire(s.Context(), trialClaim()).Verdict == vote.Won
	}},
	{"renew", heldKey, func(s *trial) bool {
		s.dependOnDoubt()
		until := s.held.Until()
		time.Sleep(trialTTL / 3)
		return s.held.Until().After(until)
	}},
	{"extend", heldKey, func(s *trial) bool {
		s.dependOnDoubt()
		return s.held.Extend(s.Context()) == nil
	}},
	{"shorten", heldKey, func(s *trial) bool { // it writes nothing, so a Redis replica accepts it
		s.dependOnDoubt()
		return s.held.ExtendFor(s.Context(), time.Second) == nil
	}},
	{"resume", newVote, func(s *trial) bool {
		handle, err := s.held.Detach()
		if err != nil {
			s.Fatal(err)
		}
		s.dependOnDoubt()
		_, err = s.client.Resume(s.Context(), handle, redlock.WithMaxWait(time.Millisecond))
		return err == nil
	}},
	{"confirm lease", heldKey, func(s *trial) bool {
		won := s.win(trialClaim())
		s.dependOnDoubt()
		got := s.engine.ConfirmLease(s.Context(), won.Hold,
			command.Mark{Reading: time.Now().UnixMilli(), Guard: time.Second})
		return got.Verdict == vote.HoldKept
	}},
	{"commit", heldKey, func(s *trial) bool {
		claim := trialTick()
		won := s.winTick(claim)
		s.dependOnDoubt()
		committed, _, _ := s.store.CommitTick(s.Context(), jobstore.Commit{Name: claim.Name,
			Token: won.Token, Tick: claim.Tick, Fencing: won.Fencing, State: jobscript.StateRun,
			Grace: time.Minute, Retention: time.Hour, Started: won.Started, TTL: trialTTL},
			won.Hold.Voters())
		return committed
	}},
	{"close ticks", heldKey, func(s *trial) bool {
		claim := trialTick()
		won := s.winTick(claim)
		s.dependOnDoubt()
		closed, _ := s.store.CloseTicks(s.Context(), jobstore.Closing{Job: trialJob, Token: won.Token,
			Fencing: won.Fencing, Ticks: []int64{claim.Tick}, Retention: time.Hour,
			Started: won.Started, TTL: trialTTL}, won.Hold.Voters())
		return closed
	}},

	{"inspect", plainRead, func(s *trial) bool {
		s.dependOnDoubt()
		status, _ := s.client.Inspect(s.Context(), "held")
		return status.PerNode[0].Err == nil
	}},
	{"last ticks", plainRead, func(s *trial) bool {
		s.dependOnDoubt()
		return len(s.store.LastTicks(s.Context(), "held")) == 2
	}},
	{"read ticks", plainRead, func(s *trial) bool {
		s.dependOnDoubt()
		_, errs, _ := s.store.ReadTicks(s.Context(), trialJob, 1)
		return len(errs) == 1
	}},

	{"release", plainWrite, func(s *trial) bool {
		s.dependOnDoubt()
		return s.held.Unlock(s.Context()) == nil
	}},
	{"free", plainWrite, func(s *trial) bool {
		won := s.win(trialClaim())
		s.raiseDoubt()
		results, err := s.engine.Free(s.Context(), trialName, won.Token, 1<<0)
		return err == nil && results[0].Err == nil
	}},
	{"result", plainWrite, func(s *trial) bool {
		s.dependOnDoubt()
		confirmed, _ := s.store.CommitResult(s.Context(), jobstore.Result{Job: trialJob,
			Schedule: jobscript.StoredSchedule{Keep: 20, Grace: time.Second, Description: "every day"},
			Tick:     time.Now().UnixMilli(),
			Result: jobscript.RunResult{Fencing: 1, Attempt: 1, Outcome: jobscript.OutcomeOK,
				Began: time.Now(), Owner: vote.NewToken("test")}})
		return confirmed
	}},
	{"pause", plainWrite, func(s *trial) bool {
		s.dependOnDoubt()
		errs, _ := s.store.WriteControls(s.Context(), jobscript.Control{Version: 1, Since: 1,
			Kind: jobscript.ControlPause, Job: trialJob})
		return len(errs) == 1
	}},
}

const (
	trialName = "k"
	trialJob  = "j"
)

func trialClaim() quorum.Claim {
	return quorum.Claim{Name: trialName, Token: vote.NewToken("test"), TTL: trialTTL,
		Deadline: time.Now().Add(trialTTL / 2)}
}

// trialTick returns the claim of a tick that is due now.
func trialTick() jobstore.Claim {
	return jobstore.Claim{Name: "ql:job:" + trialJob, Token: vote.NewToken("test"), TTL: trialTTL,
		Deadline: time.Now().Add(trialTTL / 2), Tick: time.Now().UnixMilli(), Retention: time.Hour}
}

// win makes a bid that must win, and waits until all nodes have answered.
func (s *trial) win(claim quorum.Claim) quorum.Outcome {
	return s.won(s.engine.Acquire(s.Context(), claim))
}

// winTick is win for the claim of a tick.
func (s *trial) winTick(claim jobstore.Claim) quorum.Outcome {
	return s.won(s.store.Claim(s.Context(), claim).Outcome)
}

func (s *trial) won(out quorum.Outcome) quorum.Outcome {
	if out.Verdict != vote.Won {
		s.Fatalf("got %v with the errors %v, want a win", out.Verdict, out.Errs)
	}
	s.settle()
	return out
}
