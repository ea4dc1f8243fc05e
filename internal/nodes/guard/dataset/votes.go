package dataset

import (
	"cmp"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// ObserveVotes judges the votes of a batch that expected the dataset with this ID. After a refusal,
// the node needs a new admission.
//
// If the number of servers in ql:node is outdated, an admission must update it before the vote
// counts. Suppose that this primary gets its first Redis replica at 03:00:00, and that the replica
// is cut off and promoted at 03:00:02. If ql:node did not record two servers, other clients would
// take this primary for a single server, and both primaries would vote.
func (s *State) ObserveVotes(now clock.Reading, seen Seen, id string) (j Judgment) {
	switch {
	case seen.Err != nil:
		j.Refusal = seen.Err
	case seen.Role != "master":
		j.Refusal = fault.ErrReplica
	case seen.Identity != id: // a restored snapshot has the old ID in ql:node, so the script voted
		j.Refusal = fault.ErrRestarted
	case s.address.hasLeft(id): // the batch or its admission was in flight during the check
		j.Refusal = errAddressLeft
	default:
		j.Admit = s.observeReplicas(now, seen)
		j.Refusal = s.checkMajority(now, seen.Sent)
	}
	s.refusal = j.Refusal
	if j.Refusal != nil {
		s.expectedID = ""
	}
	return j
}

// CheckAdmitted follows a successful admission that a Judgment has asked for. It returns a refusal
// if the admission has reached another dataset than the batch, whose INFO showed this ID.
//
// Suppose that a primary is cut off from its Redis replica, but still grants a lock. The admission
// that follows reaches the promoted replica, and succeeds. That success says nothing about the old
// primary. Counting the old primary's vote would give the lock a second holder.
func (s *State) CheckAdmitted(id string) (refusal error) {
	if id != "" && id != s.lastID && !s.off {
		return fault.ErrRestarted
	}
	return nil
}

// PlanHeldKeys reports whether a reply that relies on a held key, such as a renewal, needs a proof
// that the lock is held. The batch must then expect the dataset with the returned ID.
//
// There are two reasons for the proof. The node may have failed over, or its address may lead to
// the server of another node. TrustReplicas removes only the first reason, so the proof is still
// needed if the client has other nodes.
func (s *State) PlanHeldKeys(hasOtherNodes bool) (id string, needsProof bool) {
	return s.lastID, !s.off && (!s.config.TrustReplicas || hasOtherNodes)
}

// ObserveHeldKeys judges the server that has given replies that rely on a held key. If there is no
// refusal, CheckHeldKeys has the last word.
func (s *State) ObserveHeldKeys(now clock.Reading, seen Seen) (j Judgment) {
	// A renewal can be the first request after a failover. Only an admission shows whether this
	// server was promoted, and from when its keys count.
	known := seen.Err != nil || seen.Identity == s.lastID
	outdated := known && s.observeReplicas(now, seen)
	j = s.checkLeft(cmp.Or(seen.Identity, s.lastID))
	j.Admit = !known || outdated
	if seen.Err == nil && seen.Role != "master" {
		j.Refusal = fault.ErrReplica
	}
	return j
}

// CheckHeldKeys returns a refusal if a key on this dataset does not prove that its lock is held:
//
//   - On a node that has or had Redis replicas, a key proves nothing while another primary may
//     vote; see replicaSet.
//   - On a node without replicas the key is enough, even after a restart with data, because no
//     other server has a copy.
func (s *State) CheckHeldKeys(now clock.Reading) (refusal error) {
	if left := s.HeldKeysWait(now); left > 0 {
		return &WaitError{Left: left, Cause: s.cause}
	}
	if s.config.TrustReplicas || s.replicas.servers == 0 {
		return nil
	}
	return s.checkMajority(now, now)
}

// HeldKeysWait returns for how much longer a quarantine keeps held keys from counting, or 0.
func (s *State) HeldKeysWait(now clock.Reading) time.Duration {
	r := &s.replicas
	if s.config.TrustReplicas || r.servers == 0 || r.firstReplica {
		return 0
	}
	return max(0, r.votesAt-now.Mono)
}
