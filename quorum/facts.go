package quorum

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

var errSentinel = errors.New("gives no vote: it is a sentinel, not a node. Use a client made by" +
	" redis.NewFailoverClient")

// facts are the last Facts of a sender's node, and whether they are still good. Guarded by sender.mu.
type facts struct {
	Facts
	known    bool
	due      bool // to be read again before the next vote
	refusal  error
	warnings []string
}

var errCluster = errors.New("gives no vote: not an independent node," +
	" it is in Redis Cluster mode")

// checkFacts reads what the node says of itself, at first contact and whenever another server may
// answer at its address. refusal says why the node is not independent of the others, and so has no
// vote; err, that it could not be asked. seen is INFO, if it asked.
func (s *sender) checkFacts(ctx context.Context) (seen infoSeen, refusal, err error) {
	seen.at = s.engine.set.Clock.Now()
	s.mu.Lock()
	current := s.facts.known && !s.facts.due && !s.node.Fresh()
	refusal = s.facts.refusal
	s.mu.Unlock()
	if current {
		return seen, refusal, nil
	}
	got, err := s.describe(ctx)
	if err != nil && !redisnode.IsErrorReply(err) {
		return seen, nil, err
	}
	seen.text, got.Info = got.Info, "" // not to be kept
	// If the node refuses to say anything, it may vote all the same.
	f := facts{Facts: got, known: true}
	f.refusal = s.engine.judgeFacts(s.index, got)
	f.warnings = s.engine.warnings(s.index, got, err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.facts = f
	return seen, f.refusal, nil
}

// describe asks the node, and survives a client that panics.
func (s *sender) describe(ctx context.Context) (got Facts, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the node's client panicked: %v", p)
		}
	}()
	got, err = s.node.Describe(ctx)
	if err != nil && !redisnode.IsErrorReply(err) {
		err = ownWords(err)
	}
	return got, err
}

// judgeFacts says why a node may not vote: because it is not independent. If several addresses lead
// to one server, the first that was asked votes.
func (e *Engine) judgeFacts(i int, got Facts) error {
	e.serversMu.Lock()
	defer e.serversMu.Unlock()
	for id, owner := range e.servers {
		if owner == i && id != got.RunID {
			delete(e.servers, id)
		}
	}
	if got.RunID != "" {
		if owner, taken := e.servers[got.RunID]; taken && owner != i {
			return fmt.Errorf("gives no vote: it is the same server as node %s (run id %s)",
				e.nodes[owner].Name(), got.RunID)
		}
		if e.servers == nil {
			e.servers = make(map[string]int)
		}
		e.servers[got.RunID] = i
	}
	switch {
	case got.Cluster:
		return errCluster
	case got.Role == "sentinel":
		return errSentinel
	case got.Role == "slave":
		if primary := e.nodeAt(got.Primary); primary != "" {
			return fmt.Errorf("%w of another node, %s", errNotPrimary, primary)
		}
		return errNotPrimary
	}
	return nil
}

// nodeAt is the name of the node with this address, if there is one.
func (e *Engine) nodeAt(addr string) string {
	for _, node := range e.nodes {
		if addr != "" && SameAddr(node.Name(), addr) {
			return node.Name()
		}
	}
	return ""
}

// warnings returns what an operator should know of a node although it votes.
func (e *Engine) warnings(i int, got Facts, infoErr error) (warnings []string) {
	switch {
	case infoErr == nil, e.set.Guard && isRefused(infoErr): // withoutInfo says more of the latter
	case isRefused(infoErr):
		warnings = append(warnings, fmt.Sprintf("INFO is refused, so it cannot be checked whether"+
			" the node is independent of the others: %v", infoErr))
	default: // such as NOAUTH: it refuses everything
		e.warnOnce(i, fmt.Sprintf("gives no vote: %v", infoErr))
	}
	if got.Evicts != "" {
		warnings = append(warnings, "maxmemory-policy "+got.Evicts+
			" may evict locks: use noeviction")
	}
	if got.Replicas > 0 && e.set.TrustReplicas {
		warnings = append(warnings, "has Redis replicas: it can vote twice after a fail-over, unless"+
			" TrustReplicas is true of it")
	}
	for _, w := range warnings {
		e.warnOnce(i, w)
	}
	return warnings
}

// warnOnce gives a warning, unless it was given before.
func (e *Engine) warnOnce(i int, text string) {
	key := fmt.Sprint(i, " ", text)
	e.serversMu.Lock()
	said := e.said[key]
	if e.said == nil {
		e.said = make(map[string]bool)
	}
	e.said[key] = true
	e.serversMu.Unlock()
	if !said && e.set.Warn != nil {
		e.set.Warn(i, text)
	}
}
