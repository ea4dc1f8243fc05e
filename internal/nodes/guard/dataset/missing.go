package dataset

import (
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// This file has the error of a stop, and its remedies. Some of them advise "quorumlock admit". That
// command lets a node vote at once. During a quarantine or a failover, it can thus give a lock to a
// second holder.
//
// If a node does not vote, a message may advise the command only together with two precautions:
// make sure that no other server is or becomes the primary, and then wait for MaxTTL. The client
// cannot take the first precaution itself. The removal of a Redis replica looks like a failover to
// the client, and a failover can take any time. Only the operator knows which has happened.

// followManual is the remedy after Redis replicas were removed. That section has the conditions.
const followManual = "follow docs/failovers.md#removing-redis-replicas"

// afterRemoval is followManual as a sentence.
const afterRemoval = "If they were removed permanently and no other server is the primary, " +
	followManual

// afterRestart is the advice for a primary that has restarted without its Redis replicas, as when a
// deployment becomes standalone. The advice ends an error message. Keep it short, because the
// status page shows only the first 500 bytes of that message.
const afterRestart = "If none is ever promoted while its primary can serve clients, set" +
	" Config.TrustReplicas. Or, if they are gone for good, make sure that no failover is in" +
	" progress and no other server is the primary, wait for MaxTTL, then admit the node: " +
	followManual

// resetSentinels is the remedy for dead entries in the sentinels' list. "quorumlock admit" is none,
// because the next restart of the primary would bring the stop back.
const resetSentinels = "if the missing servers are gone for good and no other server is the" +
	" primary, run SENTINEL RESET on each sentinel. Three or more servers can set" +
	" min-replicas-to-write instead; follow docs/failovers.md#dead-entries"

// stopOldPrimary is the remedy for connections to a replaced primary.
const stopOldPrimary = "stop or demote the old primary, and set ConnMaxLifetime on your own" +
	" go-redis client"

// keepOnePrimary is the remedy for an address that has led to two servers. The text does not say
// which server to stop, because a load balancer or a stale DNS answer can also lead to the wrong
// server.
const keepOnePrimary = "make sure that only one of its servers is a primary, and that the address" +
	" leads only there"

// Why the number of a node's servers does not fall.
var (
	errNoPlainAddress = errors.New("the node uses Sentinel or is a Redis Cluster")
	errSilentReplica  = errors.New("a Redis replica fell silent, as in a partition")
	errInterrupted    = errors.New("no client could confirm that they were removed, as after a" +
		" partition, a power failure or 30 s without clients, or with Sentinel")
	errOtherDataset = errors.New("it has restarted or was promoted without them")
	errUnchecked    = errors.New("no client has checked its address yet")
	errMinReplicas  = errors.New("min-replicas-to-write demands them")
	ErrAddressMoved = errors.New("its address now leads to another server")
)

// A MissingReplicasError is the refusal of a node that has too few servers connected.
type MissingReplicasError struct {
	replicas, missing int
	obstacle          error         // see outlook
	left              time.Duration // until the node votes without them; 0 with an obstacle
	replaced          bool          // see isReplacedPrimary
	bySentinels       bool          // the number of Redis replicas is the one that the sentinels list
}

// newMissingReplicasError returns the refusal of a node with these numbers of Redis replicas.
func (s *State) newMissingReplicasError(
	now clock.Reading, replicas, missing int,
) *MissingReplicasError {
	o := s.outlook()
	e := &MissingReplicasError{replicas: replicas, missing: missing, obstacle: o.obstacle}
	if o.obstacle == nil {
		e.left = max(o.left-now.Since(o.readAt), time.Second)
	}
	return e
}

// ReplicaWait returns the time until the node votes without its missing Redis replicas, or 0 if the
// stop does not end by itself. The status page and the metrics recognize this error type by its
// methods ReplicaWait and Remedy.
func (e *MissingReplicasError) ReplicaWait() time.Duration { return e.left }

// Remedy returns what an operator can do to end the stop.
func (e *MissingReplicasError) Remedy() string {
	switch {
	case e.replaced:
		return stopOldPrimary
	case e.obstacle == ErrAddressMoved:
		return keepOnePrimary
	case e.obstacle == nil:
		return "wait until it votes again"
	}
	return followManual
}

func (e *MissingReplicasError) Error() string {
	cause := "its Redis replica does not answer and may have been promoted"
	if e.replicas > 1 {
		cause = fmt.Sprintf("%d of its %d Redis replicas do not answer and may have been promoted",
			e.missing, e.replicas)
	}
	if e.replaced {
		cause = "a connection reached a primary that a failover has replaced"
	}
	endless := fmt.Sprintf("not usable: %s. The wait will not end unless replicas return, because %v",
		cause, e.obstacle)
	switch {
	case e.obstacle == ErrAddressMoved:
		return fmt.Sprintf("not usable: %s, and %v: %s", cause, e.obstacle, e.Remedy())
	case e.replaced:
		return fmt.Sprintf("not usable: %s: %s. To undo the failover instead, stop the promoted"+
			" server and restart this one", cause, stopOldPrimary)
	case e.obstacle == nil:
		return fmt.Sprintf("not usable: %s. It resumes by itself in about %v", cause,
			e.left.Round(time.Second))
	case e.obstacle == errOtherDataset:
		return endless + "; another restart does not help. " + afterRestart
	case e.bySentinels:
		return endless + ". A restart does not help; " + resetSentinels
	case e.obstacle == errNoPlainAddress: // TrustReplicas is not safe with these
		return endless + "; a restart does not help. " + afterRemoval
	case e.obstacle == errInterrupted:
		return endless + ". " + afterRemoval
	}
	return fmt.Sprintf("not usable: %s. It waits for Redis replicas to return, because %v. %s",
		cause, e.obstacle, afterRemoval)
}
