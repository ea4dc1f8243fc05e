package guard

import (
	"context"
	"errors"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
)

var errOriginUnknown = errors.New("not usable: INFO failed, so the client cannot tell a restart" +
	" from a promotion. It asks again by itself")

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
	state := info.state
	isPrimary := info.err == nil && state.Role == "master"
	hasOrigin := info.origin.Identity == state.Identity
	if !isPrimary || state.NoReplID || hasOrigin {
		return info, nil, nil
	}
	server := g.info.cached()
	mayBePromoted := state.PreviousIdentity != ""
	if !server.known && !g.settings.TrustAOF && !mayBePromoted {
		return info, nil, nil // a first contact; the ID has rarely changed, so save the round trip
	}
	if cached := dataset.OriginOf(server.details); cached.Identity == state.Identity {
		info.origin = cached
		return info, nil, nil
	}
	fresh, refusal, err := g.describeAgain(ctx)
	if fresh.origin.Identity != "" {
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
