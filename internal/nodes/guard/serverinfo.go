package guard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// maxInfoAge is the age at which the health check reads a node's serverInfo again. CONFIG SET can
// change the server's settings without breaking a connection, so no reconnect shows the change.
const maxInfoAge = 15 * time.Second

var errCluster = fault.Mark(errors.New("not usable: it is a member of a Redis Cluster"),
	fault.ErrWrongServer)

// explainCluster says what to configure for a member of a cluster that the node cannot follow.
func explainCluster(prefix string) error {
	if redisnode.HasHashTag(prefix) {
		return fmt.Errorf("%w. Pass a *redis.ClusterClient in Redis, or the member's"+
			" address in Addrs", errCluster)
	}
	tagged := redisnode.SuggestPrefix(prefix)
	err := fmt.Errorf("%w, which needs a hash tag in the key prefix%s. Set Prefix: %q in"+
		" redlock.Config (for the command, -prefix '%[3]s'), and list the cluster once, in Addrs or"+
		" Redis", errCluster, redisnode.EmptyTagNote(prefix), tagged)
	return fault.Mark(err, fault.ErrNeedsHashTag)
}

// serverInfo caches what a node's server reports about itself, and whether the server is
// independent of the other nodes.
type serverInfo struct {
	*env
	node     redisnode.Node
	index    int
	owners   *serverOwners
	notifier *notifier

	// duplicate is not nil while the node's address is known to lead to the server of another node.
	// It then points to a copy of the field refusal, which each batch can read without the mutex.
	duplicate atomic.Pointer[error]

	mu sync.Mutex // guards serverState
	serverState
}

// serverState is the content of a serverInfo.
type serverState struct {
	details  redisinfo.ServerInfo
	id       redisinfo.ServerID // of details.RunID
	known    bool
	readAt   time.Duration // by the local monotonic clock
	stale    bool          // must be read again before the next vote
	refusal  error         // why the node is not independent
	infoErr  error         // why the node has refused INFO for now
	warnings []string
	backups  backupWatch
	eviction evictionWatch

	wasPrimary bool          // the node has been an independent primary
	refusedAt  time.Duration // since when refusal is set, by the local monotonic clock
}

// cached returns a copy of the information.
func (s *serverInfo) cached() serverState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.serverState
}

// isCurrent reports whether the cached information can be used without reading it again. It returns
// false in these cases:
//
//   - The information has never been read.
//   - The address may now lead to another server, as after a reconnect.
//   - The last read found that the node is not independent. The operator may have fixed that since.
//     The backoff limits how often the information is then read.
func (s *serverInfo) isCurrent() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	usable := s.known && !s.stale && s.refusal == nil
	return usable && !s.node.Fresh()
}

// isOld reports whether the information is at least maxInfoAge old.
func (s *serverInfo) isOld() bool {
	server := s.cached()
	return server.known && s.now().Mono-server.readAt >= maxInfoAge
}

// addressMoveTime is how long an address may take to follow a failover without a warning.
const addressMoveTime = 30 * time.Second

// mayBeInFailover reports whether the node's refusal may be due to a failover in progress: the node
// was a primary before, and has been refused for less than addressMoveTime. The caller then logs no
// warning.
//
// Suppose that the primary is demoted at 03:00:00, and that the address moves to the new primary at
// 03:00:20. In between, the address leads to a Redis replica, so the node is refused. That is
// normal in a failover. The client warns only if the node is still refused at 03:00:30.
func (s *serverInfo) mayBeInFailover() bool {
	server := s.cached()
	return server.wasPrimary && server.readAt-server.refusedAt < addressMoveTime
}

// invalidate makes the next handshake read the information again.
func (s *serverInfo) invalidate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stale = true
}

// invalidateIfReconnected calls invalidate if the node has a new connection, and reports that.
func (s *serverInfo) invalidateIfReconnected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	reconnected := s.node.Fresh()
	s.stale = s.stale || reconnected
	return reconnected
}

// refresh reads the information from the node, and returns the reply to INFO. The result refusal
// says why the node is not independent. The result err says that the node could not be reached, or
// refuses all requests.
func (s *serverInfo) refresh(ctx context.Context) (info infoReply, refusal, err error) {
	info.at = s.now()
	details, err := s.describe(ctx)
	if err != nil && !redisnode.IsErrorReply(err) {
		return info, nil, err
	}
	if errors.Is(err, fault.ErrRefusesAll) { // such as a failed login, which is not about INFO
		s.invalidate()
		return info, nil, err
	}
	text := details.Info
	info.state = redisinfo.ParseReplication(text)
	details.Info = "" // the text is not cached
	info.server = details.Server
	info.origin = dataset.OriginOf(details)
	var infoErr error
	switch {
	case err == nil:
		refusal = s.owners.checkIndependent(s.index, details)
		if refusal == errCluster {
			refusal = explainCluster(s.settings.Prefix)
		} else if refusal == nil && s.settings.Guard {
			refusal = dataset.CheckProduct(details)
		}
	case !redisnode.IsUnsupported(err): // such as NOAUTH or LOADING, which may be temporary
		infoErr = fmt.Errorf("not usable: %w", err)
		defer s.notifier.warnOfRefusal(infoErr) // the log reads the state that is stored below
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// If the node no longer allows INFO, keep the details and the refusal from the last read.
	// Suppose that the address leads to the server of another node, and that an operator then
	// forbids INFO. Clearing the refusal would let that server vote twice.
	if err == nil || !redisnode.IsUnsupported(err) {
		s.details = details
		s.backups.observe(details.Replicas, text, info.at.Mono)
		s.id = redisinfo.ServerIDOf(details.RunID)
		if s.refusal == nil {
			s.refusedAt = info.at.Mono
		}
		s.setRefusal(refusal)
		if refusal == nil && details.Role == "master" {
			s.wasPrimary = true
		}
	}
	if infoErr == nil {
		s.eviction.observe(details, err)
	}
	s.known = true
	s.readAt = info.at.Mono
	s.stale = infoErr != nil
	s.infoErr = infoErr
	s.warnings = serverWarnings(&s.settings, s.backups.withoutBackups(s.details), err)
	return info, s.refusal, nil
}

// setRefusal stores why the node is not independent, or nil. Called with s.mu held.
func (s *serverInfo) setRefusal(refusal error) {
	s.refusal = refusal
	if errors.Is(refusal, ErrDuplicate) {
		s.duplicate.Store(&refusal)
	} else {
		s.duplicate.Store(nil)
	}
}

// describe calls the node's Describe, and recovers from a panic in its client.
func (s *serverInfo) describe(ctx context.Context) (details redisinfo.ServerInfo, err error) {
	defer redisnode.RecoverAsError(&err)
	details, err = s.node.Describe(ctx)
	if err != nil && !redisnode.IsErrorReply(err) {
		err = redisnode.AsTimeout(err)
	}
	return details, err
}

// serverOwners ensures that each Redis server has only one vote. If several addresses lead to one
// server, the node that was checked first owns the server until that node fails.
type serverOwners struct {
	nodes []redisnode.Node

	mu     sync.Mutex     // guards owners
	owners map[string]int // from a server's run ID to the index of its node
}

// checkIndependent returns an error if a node with these facts is not independent of the others.
func (s *serverOwners) checkIndependent(node int, details redisinfo.ServerInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.owners, func(_ string, owner int) bool { return owner == node })
	if details.RunID != "" {
		if owner, taken := s.owners[details.RunID]; taken && owner != node {
			err := fmt.Errorf("%w as node %s (run id %s)", ErrDuplicate, s.nodes[owner].Name(),
				details.RunID)
			if details.FollowsSlot {
				err = fmt.Errorf("%w. A whole Redis Cluster is one node: list only one member", err)
			}
			return err
		}
		if s.owners == nil {
			s.owners = make(map[string]int)
		}
		s.owners[details.RunID] = node
	}
	switch {
	case details.Cluster && !details.FollowsSlot:
		return errCluster
	// admitDataset refuses a sentinel too, but no admission runs if the restart guard is off. A
	// user who lists a sentinel's address as a node would then not get the advice in ErrSentinel.
	case details.Role == "sentinel":
		return dataset.ErrSentinel
	case details.Role == "slave":
		if primary := s.nodeAt(details.Primary); primary != "" {
			return fmt.Errorf("%w of another node, %s", fault.ErrReplica, primary)
		}
		return fault.ErrReplica
	}
	return nil
}

// isTaken reports whether another node owns the server with this run ID.
func (s *serverOwners) isTaken(node int, runID string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	owner, taken := s.owners[runID]
	return taken && owner != node
}

// release ends a failing node's ownership of its server. The failing node's independence is checked
// again before it votes.
//
// Suppose that a server moves from the address of node 1 to that of node 2. Node 1 then fails. If
// node 1 still owned the server, node 2 would be refused as a duplicate, and neither would vote.
func (s *serverOwners) release(node int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.owners, func(_ string, owner int) bool { return owner == node })
}

// nodeAt returns the name of the node with this address, or "".
func (s *serverOwners) nodeAt(addr string) string {
	for _, node := range s.nodes {
		if addr != "" && redisaddr.Same(node.Name(), addr) {
			return node.Name()
		}
	}
	return ""
}
