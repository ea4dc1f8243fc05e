package round

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

var writableKind = &Kind{Parse: script.ParseRelease, Enough: Never}

// Check updates the state of a node and returns it. Unlike Survey, it sends a voting node only one
// small command, and it does not wait for a node that is known to fail. It blocks for at most twice
// NodeTimeout, or until ctx ends.
func Check(ctx context.Context, nodes *member.Group, node int) guard.NodeReport {
	if nodes.Joining().Has(node) {
		return nodes.CachedReport(node)
	}
	r, sent := &Round{Nodes: nodes, Kind: writableKind}, time.Now()
	if err := r.Run(ctx, nodes.Commands().Writable(), 1<<node, 0, nodes.RequestTimeout()); err != nil {
		return guard.NodeReport{Err: err}
	}
	latency := time.Since(sent)
	var writeErr error
	if _, errs := r.Result(); len(errs) > 0 {
		if writeErr = errs[0].Err; !redisnode.IsErrorReply(writeErr) {
			return guard.NodeReport{Err: writeErr, Latency: latency}
		}
	}
	report := nodes.RecordCheck(ctx, node, writeErr)
	report.Latency = latency
	return report
}
