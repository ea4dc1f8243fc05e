package guard

import (
	"context"
	"errors"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

var errOriginUnknown = errors.New("not usable: INFO failed, so the client cannot tell a restart" +
	" from a promotion. It asks again by itself")

// An origin is the evidence that a server has lost no write, although its replication ID has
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
type origin struct {
	identity string // of the dataset; "" if nothing is known
	process  string // changes with a restart, and when replication replaces data; "" if unknown
	durable  bool   // the server's settings qualify for TrustAOF

	neverReplicated bool // INFO shows that this process has received nothing by replication
}

func originOf(details redisinfo.ServerInfo) origin {
	o := origin{identity: details.Identity, durable: notDurable(details) == "",
		neverReplicated: details.Replicated == "0"}
	if details.RunID != "" && details.Replicated != "" && details.Identity != "" {
		o.process = details.RunID + "/" + details.Replicated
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

// observeSync records in g.unsynced whether the server's append-only file may lack writes.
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
func (g *Guard) observeSync(details redisinfo.ServerInfo) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if details.Sync == redisinfo.SyncLater {
		g.unsynced = true
	} else if details.Identity != "" && details.Identity == g.lastID {
		awaitsRewrite := g.unsynced && details.RewritePending
		g.unsynced = details.Sync != redisinfo.SyncAlways || awaitsRewrite
	}
}

// aofMode returns the mode that replaces modeNormal under TrustAOF.
func (g *Guard) aofMode(o origin) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case !o.durable: // record that for clients that first see the server after its next restart
		return modeUnsynced
	case g.unsynced: // the settings qualify now, but the file may lack writes; see observeSync
		return modeNormal
	}
	return modeKeep
}

// aofWarning returns a warning if TrustAOF is set but does not apply to a node. The argument
// hadReplicas is true if ql:node records a number of servers, as it does once the node has had a
// Redis replica.
func aofWarning(settings *Settings, details redisinfo.ServerInfo, hadReplicas bool) string {
	if !settings.TrustAOF {
		return ""
	}
	reason := notDurable(details)
	switch {
	case reason != "":
	case settings.TrustReplicas:
		reason = "TrustReplicas keeps the client from counting Redis replicas. Unset one of the two"
	case hadReplicas:
		reason = "it had a Redis replica, or was one. If no other server is left, delete its key " +
			settings.Prefix + "ql:node, which starts one quarantine"
	default:
		return ""
	}
	return "will be quarantined after a restart although TrustAOF is set, because " + reason
}

// withOrigin returns the argument info with its field origin filled in. It takes the origin from
// the cached server information. If the cache describes another dataset, withOrigin sends a full
// INFO, and returns that newer reply instead.
//
// Any request can be the first to see a new replication ID. But a request reads only the section
// "replication" of INFO, and the origin needs other sections too. An admission without the origin
// would make two mistakes:
//
//   - After a backup has changed the ID, the admission would start a needless quarantine.
//   - The admission would mistake a primary that has restarted from its snapshot for a promoted
//     server, because both show a previous ID in INFO. If a node has two servers, a promoted server
//     may vote alone. So the restarted primary would vote, although its Redis replica may have been
//     promoted meanwhile and may vote too.
func (g *Guard) withOrigin(ctx context.Context, info infoReply) (_ infoReply, refusal, err error) {
	state := redisinfo.ParseReplication(info.text)
	isPrimary := info.err == nil && state.Role == "master"
	hasOrigin := info.origin.identity == state.Identity
	if !isPrimary || state.NoReplID || hasOrigin {
		return info, nil, nil
	}
	server := g.info.cached()
	mayBePromoted := state.PreviousIdentity != ""
	if !server.known && !g.settings.TrustAOF && !mayBePromoted {
		return info, nil, nil // a first contact; the ID has rarely changed, so save the round trip
	}
	if cached := originOf(server.details); cached.identity == state.Identity {
		info.origin = cached
		return info, nil, nil
	}
	fresh, refusal, err := g.describeAgain(ctx)
	if fresh.origin.identity != "" {
		return fresh, refusal, err
	}
	// The origin is still unknown. If the full INFO has failed with a temporary error such as
	// LOADING, refuse a server that may have been promoted, until its origin can be read. If the
	// server never allows the full INFO, continue without an origin. Refusing that server would
	// keep it from ever voting after a failover.
	failedForNow := refusal == nil && err == nil && g.info.cached().stale
	if mayBePromoted && failedForNow {
		return info, errOriginUnknown, nil
	}
	return info, refusal, err
}

// isKept reports whether the server has kept all its data since the last admission, although its ID
// has changed. The argument reply is the reply to the current admission. Called with g.mu held.
//
// A server that has kept its data has a new ID and an old record. To isOlderDataset, that looks as
// if the address had moved to another server. Without isKept, the client would then start a
// needless quarantine.
//
// An unchanged record is not enough evidence, so the client also checks the origin. Suppose that
// the server restarts, and that another client admits it first and keeps the record. That client
// has TrustAOF and this client does not, or only this client has seen that syncing was off. For
// this client, the server may have lost writes, so this client must start the quarantine.
func (g *Guard) isKept(o origin, reply script.Reply) bool {
	sameRecord := reply.Since == g.since
	restoredInFull := o.durable && g.settings.TrustAOF && !g.unsynced
	sameProcess := o.process != "" && o.process == g.process
	return sameRecord && (restoredInFull || sameProcess)
}

// wasKeptFrom reports whether the current dataset is the one that had this ID before.
func (g *Guard) wasKeptFrom(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return id != "" && g.keptFrom == id
}
