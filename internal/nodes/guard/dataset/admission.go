package dataset

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// The modes of an admission. The values are arguments of admit.lua.
const (
	ModeNormal   = ""      // start the quarantine of a dataset that has no record
	ModeRenew    = "renew" // restart the quarantine
	ModeLower    = "lower" // like ModeNormal, and count only the servers that are connected
	ModeKeep     = "keep"  // like ModeNormal, but a restart that kept the record starts none
	ModeUnsynced = "async" // like ModeNormal, and ModeKeep does not apply to the next restart
	ModeOperator = "vote"  // end the quarantine, because an operator says so
	ModeReadOnly = "see"   // read the dataset's record, and write nothing
)

// CheckPrimary returns a refusal if the server in state must not be admitted.
func CheckPrimary(state redisinfo.Replication, server redisinfo.ServerInfo) (refusal error) {
	switch {
	case state.Role == "sentinel":
		return ErrSentinel
	case state.Role != "master":
		return fault.ErrReplica
	case state.Identity == redisinfo.NoIdentity:
		return errNoID
	case isBelowMinReplicas(state, server):
		return errBelowMinReplicas
	}
	return nil
}

// CheckProduct returns a refusal if the guard cannot rely on the scripts of this server.
func CheckProduct(server redisinfo.ServerInfo) (refusal error) {
	switch {
	case server.Garnet:
		return errGarnet
	case server.Upstash:
		return errUpstash
	}
	return nil
}

// isBelowMinReplicas reports whether a server should refuse writes, but runs scripts anyway, as an
// early Redis 6 does. The guard then refuses in its place. Otherwise a primary that is cut off and
// restarts empty would vote alone, although the operator relies on min-replicas-to-write.
func isBelowMinReplicas(state redisinfo.Replication, server redisinfo.ServerInfo) bool {
	return state.NeedsReplicas && state.GoodReplicas < server.MinReplicas &&
		redisinfo.IgnoresMinReplicas(server)
}

// ObserveNoInfo ends an admission whose INFO has failed. Only a test server, such as miniredis,
// then votes. It does so without a guard, until an admission gets a reply to INFO.
func (s *State) ObserveNoInfo(infoRefusal error, isTestServer bool) (refusal error) {
	if !isTestServer || s.lastID != "" {
		return s.Refuse(infoRefusal)
	}
	s.contacted = true
	s.off = true
	s.refusal = nil
	s.limitation = warnTestServer
	return nil
}

// An Admission is a run of admit.lua that has replied with the dataset's record.
type Admission struct {
	Mode   string                // before AOFMode or AllConnected has changed it
	State  redisinfo.Replication // from the INFO before the admission
	Sent   clock.Reading         // when that INFO was sent
	Origin Origin
	Reply  script.Reply
}

// An Outcome says what follows from an Admission.
type Outcome struct {
	Renew   bool          // nothing was stored; repeat the admission with ModeRenew
	Refusal error         // the node is missing Redis replicas
	MaxTTL  time.Duration // Config.LargestMaxTTL must be at least this from now on
}

// ObserveAdmission stores an admission. Unless the outcome is Renew or a refusal, votes must come
// from its dataset from now on.
func (s *State) ObserveAdmission(now clock.Reading, a Admission) (o Outcome) {
	id, replicas := a.State.Identity, a.Reply.Servers-1
	if a.Mode == ModeNormal && s.isOlderDataset(id, a.Reply) && !s.isKept(a.Origin, a.Reply) {
		return Outcome{Renew: true}
	}
	if s.isReplacedPrimary(a.State, a.Reply) {
		stop := s.newMissingReplicasError(now, replicas, replicas-a.State.Replicas)
		stop.replaced = true
		s.expectedID = ""
		s.refusal = stop
		return Outcome{Refusal: stop}
	}
	s.contacted = true
	s.off = false
	s.limitation = limitationOf(a.State)
	if !s.isSuperseded(id, a.Reply, a.Mode) {
		s.storeDataset(now, a)
		o.MaxTTL = a.Reply.MaxTTL
	}
	if s.refusal = s.checkMajority(now, a.Sent); s.refusal != nil {
		s.expectedID = ""
		o.Refusal = s.refusal
		return o
	}
	s.expectedID = id
	s.admittedAt = now.Mono
	if !s.lacksMajority() {
		s.Recount.reset()
	}
	return o
}

// isOlderDataset reports whether the address now leads to another dataset, which already existed at
// this client's last admission.
//
// Suppose that the address leads to server A until 03:00, then to B, and from 04:00 to A again. A
// has lost no data, and its quarantine is long over. But A lacks the locks that B granted at
// 03:59:55, so A needs a new quarantine. The client recognizes this case by reply.Since: A's record
// was created before the client's last admission on B. A server that had just restarted would have
// a newer record.
func (s *State) isOlderDataset(id string, reply script.Reply) bool {
	return s.lastID != "" && s.lastID != id && reply.Since <= s.repliedAt
}

// isSuperseded reports whether the reply is older than an operator's admission that the guard has
// already stored.
//
// Suppose that a health check finds the node in quarantine at 03:00:00.000. At 03:00:00.001, an
// operator's call of Admit ends the quarantine. The reply to the health check arrives last. If the
// guard stored that reply, the client would report a quarantine although Admit has succeeded.
func (s *State) isSuperseded(id string, reply script.Reply, mode string) bool {
	age := s.repliedAt - reply.Time
	overtaken := age >= 0 && age < time.Second
	admittedByOperator := s.expectedID == id && s.since != 0 && s.from == 0
	return mode == ModeNormal && admittedByOperator && overtaken
}

// storeDataset stores which dataset has replied to an admission, and when it may vote.
func (s *State) storeDataset(now clock.Reading, a Admission) {
	state, reply := a.State, a.Reply
	votesAt := now.Mono
	if reply.VotesFrom != 0 {
		end := s.config.quarantineEnd(reply.Since, reply.VotesFrom, reply.MaxTTL)
		votesAt += max(0, end-reply.Time)
	}
	s.cause = s.causeOf(state, reply, a.Origin)
	r := &s.replicas
	if s.lastID != state.Identity {
		// The same Since under a new ID means that admit.lua has kept the record; see Origin.
		if reply.Since == s.since {
			s.keptFrom = s.lastID
		} else {
			s.keptFrom = ""
		}
		s.previousID = state.PreviousIdentity
		s.unsynced = !a.Origin.durable
		// The node was a single server, and this server was never promoted.
		firstReplica := s.lastID != "" && r.servers == 0 && state.PreviousIdentity == ""
		*r = replicaSet{votesAt: votesAt, firstReplica: firstReplica}
	}
	// For one dataset, r.votesAt never moves later, because CheckHeldKeys voids all renewals before
	// that time. Suppose that a primary has voted since 02:00, and that a clock step restarts its
	// quarantine at 03:00. No failover has happened, so a key on the primary still proves that the
	// lock is held. If r.votesAt moved to the end of the new quarantine, the renewals of held locks
	// would be voided needlessly.
	r.votesAt = min(r.votesAt, votesAt)
	r.servers = reply.Servers
	s.observeServers(now, Seen{Replication: state, Sent: a.Sent})
	s.repliedAt = reply.Time
	s.lastID = state.Identity
	s.process = a.Origin.Process
	s.since = reply.Since
	s.from = reply.VotesFrom
	s.maxTTL = reply.MaxTTL
}
