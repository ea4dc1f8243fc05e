package guard

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// Run executes a batch, after a handshake if one is needed. It voids the replies that do not count
// as votes. It blocks until the node has answered, and returns an error if the node did not.
func (g *Guard) Run(ctx context.Context, batch *redisnode.Batch) error {
	earlier := g.info.duplicate.Load()
	if err := g.recheckDuplicate(ctx); err != nil {
		return err
	}
	err := g.runChecked(ctx, batch)
	g.discardIfDuplicate(batch)
	if earlier != nil {
		// When the batch began, this node was a duplicate: its address led to the server of another
		// node. Void the replies that rely on a held key, even if it is no duplicate now.
		//
		// Suppose that the addresses of nodes 1 and 2 lead to one server, and that node 2 is the
		// duplicate. Node 1 confirms a renewal and then fails. Node 2 then takes over the server,
		// and confirms the same renewal. One key would count as two confirmations.
		//
		// The round usually notices that both replies have the same run ID, and counts only one.
		// But it cannot notice that if the guard is off, or if the server has restarted between the
		// two replies.
		voidHeldKeys(batch, *earlier)
	}
	if err != nil {
		return err
	}
	return g.checkMigration(ctx, batch)
}

// checkMigration restarts the quarantine if a reply says that a Redis Cluster is migrating the hash
// slot of the keys to another member.
//
// Suppose that the key of a held lock moves to the other member at 03:00:00, and that the migration
// is abandoned at 03:00:02. The slot stays on this server, which has the same replication ID as
// before, but no longer has the key. Without a quarantine, the server would grant the held lock to
// another client.
func (g *Guard) checkMigration(ctx context.Context, batch *redisnode.Batch) error {
	for i := range batch.Calls {
		if !redisnode.IsMigrating(batch.Calls[i].Err) {
			continue
		}
		if _, off := g.expected(); off {
			return nil
		}
		// A refusal means that ql:node has moved too, and a server without it is new anyway.
		_, err := g.admit(ctx, dataset.ModeRenew, infoOf(batch))
		return err
	}
	return nil
}

// runChecked is Run without the checks for a known duplicate and a migration.
func (g *Guard) runChecked(ctx context.Context, batch *redisnode.Batch) error {
	if !asksForVotes(batch) {
		return g.execUnguarded(ctx, batch)
	}
	refusal := g.backoff.refusalErr()
	if refusal == nil {
		var err error
		if refusal, err = g.Handshake(ctx); refusal == nil && err == nil {
			refusal, err = g.probeKeyHook(ctx)
		}
		if err != nil {
			return err
		}
		if refusal != nil {
			g.backoff.update(refusal)
		}
	}
	if refusal != nil {
		return g.execSkippingVotes(ctx, batch, refusal)
	}
	id, off := g.expected()
	var err error
	if off {
		err = g.Exec(ctx, batch)
	} else if err = g.execGuarded(ctx, batch, id); err == nil {
		err = g.readmitAndRetry(ctx, batch)
	}
	if err == nil && batch.Stepped {
		voidVotes(batch, g.clock.stepError())
	}
	if err == nil {
		g.backoff.updateAfterWrites(writeRefusal(batch))
	}
	return err
}

// forgottenID is expected in place of an empty ID, which would switch the scripts' check off. No
// dataset has it. Suppose that a handshake ends at 03:00:00.000, and that the circuit breaker
// forgets the dataset just after. The batch then sets no key, so readmitAndRetry may send it again.
const forgottenID = "forgotten"

// execGuarded executes a batch. The replies to its guarded calls count only if the INFO after them
// shows the dataset with this ID.
func (g *Guard) execGuarded(ctx context.Context, batch *redisnode.Batch, id string) error {
	// The address may have moved to another node's server during the handshake. The ID would then
	// be that of the other node's dataset, and the server would vote twice.
	refusal, err := g.checkOwnServer(ctx, batch, id)
	if err != nil {
		return err
	}
	if refusal != nil {
		g.ForgetDataset()
		return g.execSkippingVotes(ctx, batch, refusal)
	}
	g.requestInfo(batch, cmp.Or(id, forgottenID))
	if err := g.Exec(ctx, batch); err != nil {
		return err
	}
	g.checkKeyHook(batch)
	j := g.judgeVotes(batch, id)
	refusal = j.Refusal
	// An admission is also needed if an operator has ended the quarantine; see votedEarly.
	if j.Admit || (refusal == nil && g.votedEarly(batch)) {
		if refusal, err = g.admitFor(ctx, batch); err != nil {
			return err
		}
	}
	if refusal != nil {
		voidVotes(batch, refusal)
	}
	return g.checkHeldKeys(ctx, batch)
}

// admitFor runs an admission that decides whether the replies of a batch count.
func (g *Guard) admitFor(ctx context.Context, batch *redisnode.Batch) (refusal, err error) {
	info := infoOf(batch)
	if refusal, err = g.admit(ctx, dataset.ModeNormal, info); refusal != nil || err != nil {
		return refusal, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.CheckAdmitted(info.state.Identity), nil
}

// requestInfo makes a batch expect the dataset with this ID. The batch then also reads the node's
// current ID and its recorded number of servers.
func (g *Guard) requestInfo(batch *redisnode.Batch, id string) {
	batch.Identity = id
	batch.WantReplication = true
	if !g.settings.TrustReplicas {
		batch.Record = g.nodeKey
	}
}

// judgeVotes passes the INFO of a batch that expected the dataset with this ID to the state.
func (g *Guard) judgeVotes(batch *redisnode.Batch, id string) dataset.Judgment {
	seen := seenIn(batch)
	g.mu.Lock()
	defer g.mu.Unlock()
	j := g.state.ObserveVotes(g.now(), seen, id)
	if j.Refusal != nil {
		g.info.invalidate()
	}
	return j
}

// votedEarly reports whether the node voted although this client believes it to be in quarantine.
// An operator may have ended the quarantine, so the caller runs an admission at once.
//
// Suppose that a node with Redis replicas is in quarantine until 03:00:23, and that an operator
// ends the quarantine at 03:00:05. This client then wins the votes for a lock, and needs a second
// round to raise the nodes' fencing counters. That round relies on the held key, so checkHeldKeys
// voids the node's reply until an admission shows that the quarantine is over. Without the
// admission, the client would not get the lock.
//
// Only an acquire or a repair (Call.Guarded) counts as a vote here. A renewal proves nothing,
// because its script succeeds during a quarantine too.
func (g *Guard) votedEarly(batch *redisnode.Batch) bool {
	g.mu.Lock()
	quarantined := g.state.HeldKeysWait(batch.Sent) > 0
	g.mu.Unlock()
	return quarantined && slices.ContainsFunc(batch.Calls, func(c redisnode.Call) bool {
		return c.Guarded && succeeded(&c)
	})
}

// ErrSkipped marks calls that were not sent because the node does not vote.
var ErrSkipped = errors.New("not sent")

// A skippedError is a refusal that also matches ErrSkipped.
type skippedError struct{ refusal error }

func (e *skippedError) Error() string   { return e.refusal.Error() }
func (e *skippedError) Unwrap() []error { return []error{e.refusal, ErrSkipped} }

// execSkippingVotes fails the guarded calls of a batch with the refusal, and executes the others.
func (g *Guard) execSkippingVotes(
	ctx context.Context, batch *redisnode.Batch, refusal error,
) error {
	subset := redisnode.Batch{}
	var sent []int
	for i := range batch.Calls {
		if batch.Calls[i].Guarded {
			batch.Calls[i].Err = &skippedError{refusal}
			continue
		}
		subset.Calls = append(subset.Calls, batch.Calls[i])
		sent = append(sent, i)
	}
	if len(sent) == 0 {
		return nil
	}
	err := g.execUnguarded(ctx, &subset)
	for k, i := range sent {
		batch.Calls[i] = subset.Calls[k]
	}
	return err
}

// execUnguarded executes a batch without guarded calls. It still checks the replies that rely on a
// held key, such as the reply to an extend.
func (g *Guard) execUnguarded(ctx context.Context, batch *redisnode.Batch) error {
	g.mu.Lock()
	id, needsProof := g.state.PlanHeldKeys(g.hasOtherNodes())
	g.mu.Unlock()
	check := needsProof && slices.ContainsFunc(batch.Calls,
		func(c redisnode.Call) bool { return c.Command.Script.NeedsKey })
	if check {
		g.requestInfo(batch, id)
	}
	if err := g.Exec(ctx, batch); err != nil || !check {
		return err
	}
	return g.checkHeldKeys(ctx, batch)
}
