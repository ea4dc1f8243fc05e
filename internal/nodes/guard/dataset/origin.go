package dataset

import (
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// An Origin is the evidence that a server has lost no write, although its replication ID has
// changed. With such evidence, and if the node has no other server, admit.lua keeps the node's
// record and starts no quarantine. There are two kinds of evidence:
//
//   - The server has not restarted, and has received no data by replication since the last
//     admission. For example, Redis changes its ID when a backup tool connects as a Redis replica.
//     Without this evidence, a nightly backup would start a quarantine each night.
//   - The server has restarted, but it syncs each write to disk, and TrustAOF is set.
//
// The guard detects replicated data by a change of total_net_repl_input_bytes in INFO. Only CONFIG
// RESETSTAT can hide such a change. The field master_replid2 would not show that the server was a
// Redis replica for a while, because Redis clears that field.
//
// The guard reads the settings for syncing with CONFIG GET, because INFO shows the append-only file
// as off while the server loads that file.
type Origin struct {
	Identity string // of the dataset; "" if nothing is known
	Process  string // changes with a restart, and when replication replaces data; "" if unknown
	durable  bool   // the server's settings qualify for TrustAOF

	neverReplicated bool // INFO shows that this process has received nothing by replication
}

// OriginOf returns the origin that a server's full INFO shows.
func OriginOf(details redisinfo.ServerInfo) Origin {
	o := Origin{Identity: details.Identity, durable: notDurable(details) == "",
		neverReplicated: details.Replicated == "0"}
	if details.RunID != "" && details.Replicated != "" && details.Identity != "" {
		o.Process = details.RunID + "/" + details.Replicated
	}
	return o
}

// notDurable returns why TrustAOF does not apply to a server, or "" if it does.
func notDurable(details redisinfo.ServerInfo) string {
	switch {
	case details.Identity == "":
		return "INFO shows no master_replid. Unset TrustAOF"
	case details.Cluster:
		return "it is a Redis Cluster. Unset TrustAOF"
	case details.Replicas > 0:
		return "it has Redis replicas. Remove them, or unset TrustAOF"
	case details.Sync == redisinfo.SyncUnknown:
		return "it refuses CONFIG GET. Allow that command, or unset TrustAOF"
	case details.Sync == redisinfo.SyncLater:
		return `it does not sync each write. Set "appendonly yes", "appendfsync always" and` +
			` "no-appendfsync-on-rewrite no"`
	}
	return ""
}

// ObserveSync records in s.unsynced whether the server's append-only file may lack writes.
//
// Suppose that CONFIG SET turns the file off at 03:00, and that the server restarts at 04:00. The
// restart undoes CONFIG SET, so the settings qualify for TrustAOF again. But the file lacks an hour
// of writes, so the server needs a quarantine. Likewise, a file that is switched on again lacks
// writes until Redis has rewritten it.
//
// This protection has a limit. A running client notices CONFIG SET within 25 s (maxInfoAge, plus
// the time to the next health check), and leaves a note in ql:node for other clients. But after
// "appendonly no", the note does not reach the file, so the restart loses the note. A client that
// starts at 04:00 then lets the server vote at once. The quarantine begins only when a client that
// noticed CONFIG SET reconnects.
func (s *State) ObserveSync(details redisinfo.ServerInfo) {
	if details.Sync == redisinfo.SyncLater {
		s.unsynced = true
	} else if details.Identity != "" && details.Identity == s.lastID {
		awaitsRewrite := s.unsynced && details.RewritePending
		s.unsynced = details.Sync != redisinfo.SyncAlways || awaitsRewrite
	}
}

// AOFMode returns the mode that replaces ModeNormal under TrustAOF.
func (s *State) AOFMode(o Origin) string {
	switch {
	case !o.durable: // record that for clients that first see the server after its next restart
		return ModeUnsynced
	case s.unsynced: // the settings qualify now, but the file may lack writes; see ObserveSync
		return ModeNormal
	}
	return ModeKeep
}

// isKept reports whether the server has kept all its data since the last admission, although its ID
// has changed. The argument reply is the reply to the current admission.
//
// A server that has kept its data has a new ID and an old record. To isOlderDataset, that looks as
// if the address had moved to another server. Without isKept, the client would then start a
// needless quarantine.
//
// An unchanged record is not enough evidence, so the client also checks the origin. Suppose that
// the server restarts, and that another client admits it first and keeps the record. That client
// has TrustAOF and this client does not, or only this client has seen that syncing was off. For
// this client, the server may have lost writes, so this client must start the quarantine.
func (s *State) isKept(o Origin, reply script.Reply) bool {
	sameRecord := reply.Since == s.since
	restoredInFull := o.durable && s.config.TrustAOF && !s.unsynced
	sameProcess := o.Process != "" && o.Process == s.process
	return sameRecord && (restoredInFull || sameProcess)
}

// WasKeptFrom reports whether the current dataset is the one that had this ID before.
func (s *State) WasKeptFrom(id string) bool {
	return id != "" && s.keptFrom == id
}
