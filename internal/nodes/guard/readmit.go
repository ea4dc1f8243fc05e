package guard

import (
	"context"
	"errors"
	"slices"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// readmitAndRetry handles guarded calls that found another dataset than they expected. It runs an
// admission and retries those calls once. If no other client has admitted the dataset yet, its
// quarantine starts now.
//
// readmitAndRetry also runs an admission if the start of the quarantine lies in the future by the
// node's clock. Suppose that a quarantine starts at 03:00:00, and that the node's clock is then set
// back to 02:00:05. Without a new admission, the node would not vote for an hour.
func (g *Guard) readmitAndRetry(ctx context.Context, batch *redisnode.Batch) error {
	var retry []int
	inFuture, changed := false, false
	for i := range batch.Calls {
		c := &batch.Calls[i]
		if c.Guarded && errors.Is(c.Err, fault.ErrRestarted) {
			retry = append(retry, i)
			changed = true
			continue
		}
		if !c.Guarded || c.Err != nil || c.Reply == "" {
			continue
		}
		switch c.Reply[0] {
		case script.WrongDataset:
			retry = append(retry, i)
		case script.Quarantined:
			reply, err := script.ParseAcquire(c.Reply)
			inFuture = inFuture || (err == nil && reply.Since > reply.Time)
		}
	}
	if len(retry) == 0 && !inFuture {
		return nil
	}
	var refusal, err error
	if changed { // it may even be another server
		refusal, err = g.Handshake(ctx)
	} else {
		refusal, err = g.admit(ctx, dataset.ModeNormal, infoOf(batch))
	}
	if err != nil {
		return err
	}
	id, off := g.expected()
	// Do not retry a void call, unless the server has kept all its data under the new ID.
	//
	// A call is void here if its script found the expected ID in ql:node and set the lock's key,
	// but the INFO after it showed a new ID. If only the ID has changed, as after a backup, the
	// retry wins the vote. But the server may instead have restarted from an old snapshot. The call
	// may then have got a stale fencing token, so it must not become a vote.
	if changed && !g.wasKeptFrom(batch.Identity) {
		retry = slices.DeleteFunc(retry, func(i int) bool { return batch.Calls[i].Void })
	}
	if refusal != nil || off || len(retry) == 0 {
		return nil // the calls keep their replies, which are not votes
	}
	return g.retryCalls(ctx, batch, retry, id)
}

func (g *Guard) wasKeptFrom(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.WasKeptFrom(id)
}

// retryCalls executes some calls of a batch again, on the dataset with this ID.
func (g *Guard) retryCalls(
	ctx context.Context, batch *redisnode.Batch, indexes []int, id string,
) error {
	subset := redisnode.Batch{}
	for _, i := range indexes {
		subset.Calls = append(subset.Calls, batch.Calls[i])
	}
	err := g.execGuarded(ctx, &subset, id)
	for k, i := range indexes {
		// A call that is not void always takes the retry's reply. After a restart, for example, the
		// first reply says only that the dataset is unknown. The caller needs the retry's reply to
		// learn that the node is in quarantine.
		//
		// A void call has set its key. Unless the retry wins a vote, the call stays void, so that
		// the caller knows of the key and releases it.
		wonVote := err == nil && succeeded(&subset.Calls[k])
		if !batch.Calls[i].Void || wonVote {
			batch.Calls[i] = subset.Calls[k]
		}
	}
	// Either reply may be the only one that shows a clock step; see link.Exec.
	batch.Stepped = batch.Stepped || subset.Stepped
	return err
}
