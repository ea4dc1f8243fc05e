package dataset

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// A Config has the settings that the rules depend on; see guard.Settings. It never changes, so its
// methods need no mutex.
type Config struct {
	Guard, TrustReplicas, TrustAOF, ReadOnly bool

	Prefix        string
	MaxTTL        time.Duration
	LargestMaxTTL func() time.Duration // of this client, and of those that any node has reported
}

// A World has the facts about a node that the driver keeps outside the State. Its methods send
// nothing.
type World interface {
	Server() redisinfo.ServerInfo // from the last full INFO
	HasPlainAddress() bool
}

// A State is what a client knows about the dataset of one node. It is not safe for concurrent use.
type State struct {
	Recount Recount // the driver passes it the checks of the address

	config *Config
	world  World

	off        bool   // disabled, or the node is a test server
	contacted  bool   // a first handshake has completed
	expectedID string // "" if a handshake is needed
	refusal    error  // why the node does not vote, other than a quarantine
	limitation string // the warning about an ID other than master_replid
	unsynced   bool   // the server's file may lack writes; see ObserveSync
	replicas   replicaSet
	address    addressWatch
	reported   reportedDataset
	membersAt  clock.Reading // when CLUSTER NODES was last sent
	changedAt  clock.Reading // when the primary was first reached, or last lost a Redis replica
	admittedAt time.Duration // of the last admission, by the local monotonic clock

	reportedReplicas reportedReplicas

	listing    Listing // the last one
	sawReplica bool    // the node has had a Redis replica; see ObserveRemoval
	sawCount   bool    // ql:node has counted one

	cause fault.QuarantineCause // of the dataset's last quarantine; see causeOf

	// The node's reply to the last admission. Times are by the node's clock.
	lastID     string        // the dataset that replied; unlike expectedID, it is never cleared
	keptFrom   string        // its previous ID, if the data and the record are the same
	previousID string        // the ID of the primary that it replaced, if it was promoted
	process    string        // see Origin
	repliedAt  time.Duration // when it replied
	since      time.Duration // when the dataset was first admitted
	from       time.Duration // when it may vote; 0 with since set means an operator admitted it
	maxTTL     time.Duration // the largest MaxTTL that the node has seen among its clients
}

// New returns the state of a node that has not been contacted.
func New(config *Config, world World) *State {
	return &State{config: config, world: world, off: !config.Guard}
}

// Seen is what the INFO at the end of a batch has shown.
type Seen struct {
	redisinfo.Replication
	Record string        // the field "servers" of ql:node; "" if it was not read
	Sent   clock.Reading // when the batch was sent
	Err    error         // the result of InfoRefusal, if INFO has failed
}

// A Judgment says what follows from a reply. The zero value means that the reply counts.
type Judgment struct {
	Refusal error // why the reply does not count
	Admit   bool  // an admission must decide whether it counts

	// Disconnect is the ID of a primary that has just replied although the address has left it, or
	// "". The driver must close the connections to that primary again.
	Disconnect string
}

// Expected returns the ID of the dataset that votes must come from, and whether the guard is off.
// If the guard is on and the ID is "", the node needs an admission before it votes.
func (s *State) Expected() (id string, off bool) { return s.expectedID, s.off }

// Forget makes the node need an admission before its next vote.
func (s *State) Forget() { s.expectedID = "" }

// Refuse stores and returns the reason why the node does not vote.
func (s *State) Refuse(refusal error) error {
	s.refusal = refusal
	s.contacted = true
	return refusal
}
