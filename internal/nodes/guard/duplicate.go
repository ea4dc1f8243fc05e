package guard

import (
	"cmp"
	"context"
	"errors"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A node's address can start to lead to the server of another node, for example when an IP address
// is reused. The node with that address is then a duplicate. This file keeps the shared server from
// counting twice.

// ErrDuplicate is the refusal of a node whose address leads to the server of another node.
var ErrDuplicate = errors.New("not usable: it is the same server")

// hasOtherNodes reports whether the client has more nodes than this one.
func (g *Guard) hasOtherNodes() bool { return len(g.info.owners.nodes) > 1 }

// recheckDuplicate checks whether a known duplicate still leads to the server of another node. It
// does nothing during a backoff. A vote request makes the same check in its handshake. But without
// recheckDuplicate, a client that asks for no votes would never notice that the address leads to
// the node's own server again.
func (g *Guard) recheckDuplicate(ctx context.Context) error {
	if g.info.duplicate.Load() == nil || g.backoff.refusalErr() != nil {
		return nil
	}
	_, refusal, err := g.describeAgain(ctx)
	if err == nil {
		g.backoff.update(refusal)
	}
	return err
}

// discardIfDuplicate replaces all replies of a known duplicate with its refusal. Voiding the votes
// would not be enough: reads, releases and the writes of operators also count towards a majority.
func (g *Guard) discardIfDuplicate(batch *redisnode.Batch) {
	refusal := g.info.duplicate.Load()
	if refusal == nil {
		return
	}
	for i := range batch.Calls {
		if c := &batch.Calls[i]; c.Err == nil {
			c.Reply = ""
			c.Err = *refusal
		}
	}
}

// checkOwnServer returns a refusal unless the dataset with this ID is on a server that no other
// node owns. A node owns a server if the client has reached the server through that node first.
// checkOwnServer reads INFO again only if the cached information does not confirm the server.
//
// checkOwnServer also sets the field Server of each call in the batch. Suppose that this node
// replies and then fails. Another node becomes the owner of the server, and replies in the same
// round. The field lets the round count that server only once.
func (g *Guard) checkOwnServer(
	ctx context.Context, batch *redisnode.Batch, id string,
) (refusal, err error) {
	if !g.hasOtherNodes() {
		return nil, nil
	}
	// An empty ID means that the batch's INFO has failed, so it is unknown which server process has
	// replied. Overwrite Call.Server, which execGuarded has set before sending the batch, because
	// the server may have restarted since.
	//
	// A renewal takes an unchanged Call.Server as proof that the lock's key was there all the time.
	// But suppose that the key expires on this server, and that the server votes for a rival. The
	// server then restarts from an older snapshot, and a late copy of this client's request sets
	// the key again. The renewal would count this node, although the rival may have held the lock.
	if id == "" {
		noteServer(batch, redisinfo.UnknownServer)
		return nil, nil
	}
	server, own := g.info.ownServerWith(id)
	if !own {
		if _, refusal, err = g.describeAgain(ctx); refusal != nil || err != nil {
			return refusal, err
		}
		if server, own = g.info.ownServerWith(id); !own {
			return fault.ErrRestarted, nil // the address leads to more than one server
		}
	}
	noteServer(batch, cmp.Or(server, redisinfo.UnknownServer))
	return nil, nil
}

// noteServer records which server replies to the calls of a batch.
func noteServer(batch *redisnode.Batch, server redisinfo.ServerID) {
	for i := range batch.Calls {
		batch.Calls[i].Server = server
	}
}

// ownServerWith returns the server that the cached information describes. ok is true if that server
// has the dataset with this ID, and no other node owns the server.
func (s *serverInfo) ownServerWith(id string) (server redisinfo.ServerID, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	replID, runID := s.details.Identity, s.details.RunID
	// A server that shows no ID matches any dataset. But both IDs are also empty after INFO has
	// failed with a temporary error such as LOADING. s.stale is set in that case, and prevents the
	// match. Otherwise the caller would not read INFO again, and would not notice that the address
	// leads to the server of another node. That server could then count twice.
	describedWithoutID := replID == "" && runID == "" && !s.stale
	matches := id == replID || id == runID || describedWithoutID
	wasIndependent := s.known && s.refusal == nil
	// Another node may have taken the server while this node was failing; see serverOwners.release.
	return s.id, matches && wasIndependent && !s.owners.isTaken(s.index, runID)
}
