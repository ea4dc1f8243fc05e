package dataset

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// recountInterval is the time between two checks of the address of a node that does not vote.
const recountInterval = 5 * time.Second

// A Recount lets a node vote again after its Redis replicas were removed.
//
// To a primary, a removed Redis replica looks like one that was promoted. Only the node's address
// shows whether the primary has been replaced. So while the primary lacks its majority, the driver
// repeatedly checks that a new connection to the address still reaches that primary. After enough
// checks, recount.lua records that the node has only the servers that are connected now, and the
// node votes again. That script has the exact rules.
type Recount struct {
	outlook   outlook // zero if it is unknown
	checkedAt clock.Reading
	delay     time.Duration // from checkedAt until the next check
	failure   error         // of the last check
}

// An outlook says how the stop of a node without its majority ends.
type outlook struct {
	obstacle error         // why it does not end by itself; nil if it does
	left     time.Duration // from readAt until it does
	readAt   clock.Reading
}

// isDue reports whether a node that does not vote needs its next check.
func (r *Recount) isDue(now clock.Reading) bool {
	return r.checkedAt.IsZero() || now.Since(r.checkedAt) >= r.delay
}

// IsRecent reports whether the outlook need not be read again.
func (r *Recount) IsRecent(now clock.Reading) bool {
	return !r.outlook.readAt.IsZero() && now.Since(r.outlook.readAt) < 2*recountInterval
}

// ObserveServer reports whether a check of this server counts, so that recount.lua may run on it.
func (r *Recount) ObserveServer(
	now clock.Reading, server redisinfo.ServerInfo, state redisinfo.Replication,
) bool {
	obstacle := obstacleIn(server, state)
	if obstacle != nil {
		r.outlook = outlook{obstacle: obstacle, readAt: now}
	}
	return obstacle == nil
}

// ObserveReply stores what recount.lua says about the end of the stop.
func (r *Recount) ObserveReply(now clock.Reading, reply script.RecountReply) {
	r.outlook = outlook{obstacle: obstacleOf(reply), left: reply.Left, readAt: now}
}

// ObserveCheck records the end of a check of the address. The reply is zero if no script has run.
func (r *Recount) ObserveCheck(now clock.Reading, reply script.RecountReply, failure error) {
	r.failure = failure
	r.checkedAt = now
	r.delay = recountInterval
	if reply.PhaseLeft > 0 {
		r.delay = min(r.delay, reply.PhaseLeft)
	}
}

// reset forgets the last stop.
func (r *Recount) reset() {
	r.outlook = outlook{}
	r.failure = nil
}

// obstacleIn returns why no check of this server counts, or nil.
func obstacleIn(server redisinfo.ServerInfo, state redisinfo.Replication) error {
	switch {
	case state.Role != "master":
		return ErrAddressMoved
	case server.Cluster:
		return errNoPlainAddress
	case server.GoodReplicas < server.MinReplicas: // Redis refuses writes until they return
		return errMinReplicas
	case state.Silent: // the replica may be cut off and promoted; a removed one disconnects
		return errSilentReplica
	}
	return nil
}

// obstacleOf returns why the node's record does not let the number fall, or nil.
func obstacleOf(reply script.RecountReply) error {
	switch {
	case reply.Letter == script.Interrupted:
		return errInterrupted
	case reply.Letter == script.WrongDataset:
		return errOtherDataset
	case reply.Letter == script.Unchecked:
		return errUnchecked
	}
	return nil
}

// outlook returns the last known outlook.
func (s *State) outlook() outlook {
	r := &s.Recount
	o := r.outlook
	switch {
	case !s.world.HasPlainAddress():
		o.obstacle = errNoPlainAddress
	case r.failure == ErrAddressMoved:
		o.obstacle = ErrAddressMoved
	// The record shows only that checks are missing. This client knows why.
	case r.failure != nil && (o.obstacle == errInterrupted || o.obstacle == errUnchecked):
		o.obstacle = fmt.Errorf("checks on a new connection fail (%w)", r.failure)
	case o.readAt.IsZero():
		o.obstacle = errUnchecked
	case o.obstacle == errUnchecked && !s.config.ReadOnly: // this client is about to check
		o.obstacle = nil
	}
	return o
}

// UpdateStop returns a refusal with the current forecast: when the stop will end, or why it will
// not end by itself.
func (s *State) UpdateStop(now clock.Reading, stop *MissingReplicasError) (refusal error) {
	updated := s.newMissingReplicasError(now, stop.replicas, stop.missing)
	updated.replaced = stop.replaced
	updated.bySentinels = stop.bySentinels
	if s.IsStopped() { // else it has ended meanwhile
		s.refusal = updated
	}
	return updated
}
