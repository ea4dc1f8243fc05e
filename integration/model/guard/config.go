package guard

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	ttl    = 2 // of the lock
	maxTTL = 2
	lag    = 2 // how long a primary keeps voting without its replica

	firstTime = 3
)

// Rules has a switch for each rule of the protocol.
type Rules struct {
	// Evidence is how a client verifies, with each vote, that the node still has the dataset that
	// the client knows.
	Evidence Evidence
	// ReplicationID: a dataset's identity is master_replid, which also changes on a promotion.
	// Without this rule, the identity is the run ID of the process.
	ReplicationID bool
	// ShortCut selects when a node may skip the quarantine because it is assumed to be new.
	ShortCut ShortCut
	// MinReplicas: a primary that has lost its replica stops voting after the lag.
	MinReplicas bool
	// WaitForLag: the quarantine of a node with replicas is MaxTTL plus the lag.
	WaitForLag bool

	// The remaining rules limit when a new identity takes over the marker without a quarantine.

	// CheckSync: after a restart, only if the server syncs each write.
	CheckSync bool
	// CheckPair: after a restart, only if the marker records no second server.
	CheckPair bool
	// CheckProcess: without a restart, only if the same process wrote the marker.
	CheckProcess bool
	// CheckReplicated: without a restart, only if the process has received no data by replication
	// since. Without this rule the client goes by the previous identity, which Redis later clears.
	CheckReplicated bool
}

// Evidence is a way to detect data loss.
type Evidence uint8

// The protocol uses InfoInPipeline. In the Script variants, the text of the acquire script contains
// the identity. A server that runs the script from its cache has therefore not restarted since a
// client loaded it.
const (
	InfoInPipeline Evidence = iota // INFO, in the same pipeline as the votes
	MarkerOnly                     // only the identity stored in the data
	ScriptLoaded                   // the script, loaded by SCRIPT LOAD after admission
	ScriptEvaled                   // the same, plus EVAL of the old text after NOSCRIPT
	ScriptChecked                  // the script, loaded only by an EVAL that reads INFO
)

// ShortCut is a way to conclude that a node is new and so has lost no data.
type ShortCut uint8

// The protocol uses NoShortCut.
const (
	NoShortCut    ShortCut = iota
	ByUptime               // no marker, up for MaxTTL, and the client never saw it
	ByScriptCache          // and the admission script is not in its cache
	ByCounters             // and it was never flushed and never replicated into
)

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{ReplicationID: true, MinReplicas: true, WaitForLag: true,
		CheckSync: true, CheckPair: true, CheckProcess: true, CheckReplicated: true}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
// FailOvers and the fields after it need a pair, which is a node with two servers.
type Config struct {
	Rules Rules
	// LastTime is where the clock stops. The clock starts at 3. A useful value leaves time for A's
	// grant after one quarantine, and for B's request after the next.
	LastTime uint8
	// Restarts, Snapshots and Flushes limit how many of each may happen.
	Restarts, Snapshots, Flushes uint8
	// SlowBoots is how many restarts may happen with a clock that is behind and then steps forward.
	// Uptime is derived from the wall clock, so it then appears MaxTTL longer than it is.
	SlowBoots uint8
	// IDChanges is how many times a running primary may get a new identity and lose its previous
	// one, as it does when it creates or frees its replication backlog.
	IDChanges uint8
	// TrustAOF gives some of the clients that option.
	TrustAOF bool
	// Synced makes the servers sync each write, so that they can restart with all their data. A
	// restart from a snapshot then breaks the promise of TrustAOF.
	Synced bool
	// FailOvers is how many times the other server may be promoted.
	FailOvers uint8
	// Moves lets the address move to the other server even if that server is not a replica.
	Moves bool
	// CutOff lets the old primary keep running after a failover, with A still connected to it.
	CutOff bool
}

// Check explores the model within the bounds of c and up to limit states.
func Check(c Config, limit int) search.Report {
	return search.Run[State](newModel(c), limit, false).Report()
}
