package quorum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

var errSentinel = errors.New("not voting: it is a sentinel, not a node. Use a client made by" +
	" redis.NewFailoverClient")

// facts are the last Facts of a sender's node, and whether they are still good. Guarded by sender.mu.
type facts struct {
	Facts
	known    bool
	at       time.Duration // when they were read, by our monotonic clock
	due      bool          // to be read again before the next vote
	refusal  error
	warnings []string
}

// factsMaxAge is the age at which the steady contact reads the facts again, because CONFIG SET
// changes them without breaking a connection.
const factsMaxAge = 15 * time.Second

var errCluster = errors.New("not voting: not an independent node," +
	" it is in Redis Cluster mode")

// checkFacts reads what the node says of itself: at first contact, whenever another server may
// answer at its address, and for as long as the facts cost it its vote. The rest between two
// refusals limits how often that is. The results are those of readFacts.
func (s *sender) checkFacts(ctx context.Context) (seen infoSeen, refusal, err error) {
	s.mu.Lock()
	current := s.facts.known && !s.facts.due && s.facts.refusal == nil && !s.node.Fresh()
	s.mu.Unlock()
	if current {
		return infoSeen{at: s.engine.set.Clock.Now()}, nil, nil
	}
	return s.readFacts(ctx)
}

// factsAreOld reports whether the facts were read factsMaxAge ago, or earlier.
func (s *sender) factsAreOld() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.facts.known && s.engine.set.Clock.Now().Mono-s.facts.at >= factsMaxAge
}

// readFacts asks the node for its facts. refusal says why the node is not independent of the others,
// and so has no vote; err, that it could not be asked. seen is its INFO.
func (s *sender) readFacts(ctx context.Context) (seen infoSeen, refusal, err error) {
	seen.at = s.engine.set.Clock.Now()
	got, err := s.describe(ctx)
	if err != nil && !redisnode.IsErrorReply(err) {
		return seen, nil, err
	}
	seen.text, got.Info = got.Info, "" // not to be kept
	f := facts{Facts: got, known: true, at: seen.at.Mono}
	switch {
	case err == nil:
		f.refusal = s.engine.judgeFacts(s.index, got)
	case !isRefused(err): // such as NOAUTH or LOADING: it refuses everything, and that may pass
		f.due = true
		s.engine.warnOnce(s.index, fmt.Sprintf("not voting: %v", err))
	}
	defer s.logWarnings()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && isRefused(err) { // the node may vote, unless earlier facts speak against it
		f.Facts, f.refusal = s.facts.Facts, s.facts.refusal
	}
	f.warnings = s.engine.factWarnings(f.Facts, err)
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
// to one server, the first that was asked votes, for as long as it answers.
func (e *Engine) judgeFacts(i int, got Facts) error {
	e.serversMu.Lock()
	defer e.serversMu.Unlock()
	maps.DeleteFunc(e.servers, func(_ string, owner int) bool { return owner == i })
	if got.RunID != "" {
		if owner, taken := e.servers[got.RunID]; taken && owner != i {
			return fmt.Errorf("not voting: it is the same server as node %s (run id %s)",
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

// releaseServer lets another address vote for the server of a node that has begun to fail: the
// server may have moved there. The node's facts are judged again before it is back.
func (e *Engine) releaseServer(i int) {
	e.serversMu.Lock()
	defer e.serversMu.Unlock()
	maps.DeleteFunc(e.servers, func(_ string, owner int) bool { return owner == i })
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
