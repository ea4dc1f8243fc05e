package guard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

// A Guard is the restart guard of one node. A node that lost its data must not grant a lock that
// another client still holds. Its methods may be called concurrently.
//
// Each dataset has a replication ID, master_replid. The node's key ql:node records which ID the
// data belongs to, and when the dataset may start to vote. A batch with guarded calls passes the
// expected ID to the scripts, and ends with INFO replication on the same connection. An ID is never
// reused. So if INFO shows the expected ID at the end, every call before it ran on that dataset.
//
// Without master_replid the guard uses a weaker ID: the run ID, or a constant. Refusing such
// servers would leave their users only DisableRestartGuard. With a run ID, the guard misses a
// promoted Redis replica beside a primary that still serves, and a failover and failback that no
// client saw. With a constant, or a run ID that survives restarts, it also misses stale data after
// a restart or failover. See admitWithoutInfo for nodes that refuse INFO. The guard notices nothing
// for a user that may use neither INFO nor ql:noinfo.
//
// If only the client compared the ID, a node that may not vote would still set the key. If an
// address leads to another server for a while, only a client that saw the other server notices that
// the first one lacks the locks taken meanwhile.
type Guard struct {
	*link
	index    int
	info     *serverInfo
	backoff  *backoff
	recount  *recount
	notifier *notifier

	mu sync.Mutex // guards guardState
	guardState
}

func newGuard(group *Group, node redisnode.Node, index int) *Guard {
	env := group.env
	g := &Guard{index: index, notifier: &notifier{settings: &env.settings, node: index}}
	onStep := func(wallShift, limit time.Duration) { group.clocks.attributeStep(g, wallShift, limit) }
	g.link = &link{env: env, node: node, clock: &nodeClock{env: env, onStep: onStep}}
	g.info = &serverInfo{env: env, node: node, index: index, owners: &group.servers,
		notifier: g.notifier}
	g.backoff = &backoff{env: env, info: g.info}
	g.recount = &recount{env: env, node: node, info: g.info}
	g.replicas.recount = g.recount
	g.off, g.replicas.trusted = !env.settings.Guard, env.settings.TrustReplicas
	return g
}

// guardState is what the guard knows about the node's dataset.
type guardState struct {
	off        bool   // disabled, or the node refuses INFO and cannot store ql:noinfo
	noInfo     bool   // the node has refused INFO ever since the first handshake
	contacted  bool   // a first handshake has completed
	expectedID string // "" if a handshake is needed
	refusal    error  // why the node does not vote, other than a quarantine
	limitation string // the warning about an ID other than master_replid
	unsynced   bool   // the server's file may lack writes; see observeSync
	replicas   replicaSet
	reported   reportedDataset
	membersAt  clock.Reading // when CLUSTER NODES was last sent
	admittedAt time.Duration // of the last admission, by the local monotonic clock

	reportedReplicas reportedReplicas

	// The node's reply to the last admission. Times are by the node's clock.
	server     string        // the address that replied, if the node can move between servers
	lastID     string        // the dataset that replied; unlike expectedID, it is never cleared
	keptFrom   string        // its previous ID, if the data and the record are the same
	previousID string        // the ID of the primary that it replaced, if it was promoted
	process    string        // see origin
	repliedAt  time.Duration // when it replied
	since      time.Duration // when the dataset was first admitted
	from       time.Duration // when it may vote; 0 with since set means that an operator admitted it
	maxTTL     time.Duration // the largest MaxTTL that the node has seen among its clients
}

var (
	errDatasetChanged = errors.New("not voting: restarted or flushed during the request")
	errNotPrimary     = errors.New("not voting: it is a replica")
)

// Run executes a batch, after a handshake if one is needed. It voids the replies that do not count
// as votes. It blocks until the node has answered, and returns an error if the node did not.
func (g *Guard) Run(ctx context.Context, batch *redisnode.Batch) error {
	if err := g.runChecked(ctx, batch); err != nil {
		return err
	}
	return g.checkMigration(ctx, batch)
}

// checkMigration restarts the quarantine if a reply says that a Redis Cluster is moving the keys to
// another member. If the migration is abandoned, this server keeps its ID but lacks some keys.
func (g *Guard) checkMigration(ctx context.Context, batch *redisnode.Batch) error {
	for i := range batch.Calls {
		if !redisnode.IsMigrating(batch.Calls[i].Err) {
			continue
		}
		if _, off := g.expected(); off {
			return nil
		}
		// A refusal means that ql:node has moved too, and a server without it is new anyway.
		_, err := g.admit(ctx, modeRenew, infoOf(batch))
		return err
	}
	return nil
}

// runChecked is Run without the check for a migration.
func (g *Guard) runChecked(ctx context.Context, batch *redisnode.Batch) error {
	if !asksForVotes(batch) {
		return g.execUnguarded(ctx, batch)
	}
	refusal := g.backoff.refusalErr()
	if refusal == nil {
		var err error
		if refusal, err = g.Handshake(ctx); err != nil {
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

// expected returns the ID of the dataset that votes must come from, and whether the guard is off.
func (g *Guard) expected() (id string, off bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.expectedID, g.off
}

// execGuarded executes a batch. The replies to its guarded calls count only if the INFO after them
// shows the dataset with this ID.
func (g *Guard) execGuarded(ctx context.Context, batch *redisnode.Batch, id string) error {
	g.requestInfo(batch, id)
	if err := g.Exec(ctx, batch); err != nil {
		return err
	}
	refusal, outdated := g.checkReplication(batch, id)
	// Record a new Redis replica before counting the vote. If that replica is promoted, this server
	// must not keep voting on its own.
	if outdated || refusal == nil && g.votedEarly(batch) {
		var err error
		if refusal, err = g.admitFor(ctx, batch); err != nil {
			return err
		}
	}
	if refusal != nil {
		voidVotes(batch, refusal)
	}
	return g.checkHeldKeys(ctx, batch)
}

// admitFor runs an admission that decides whether the replies of a batch count. They do not if the
// admission reached another dataset, because the node has moved to another server in between.
func (g *Guard) admitFor(ctx context.Context, batch *redisnode.Batch) (refusal, err error) {
	if refusal, err = g.admit(ctx, modeNormal, infoOf(batch)); refusal != nil || err != nil {
		return refusal, err
	}
	id := redisnode.ParseReplication(batch.Replication).Identity
	g.mu.Lock()
	defer g.mu.Unlock()
	if id != "" && id != g.lastID && !g.off {
		return errDatasetChanged, nil
	}
	return nil, nil
}

// requestInfo makes a batch expect the dataset with this ID. The batch then also reads the node's
// current ID and its recorded number of servers.
func (g *Guard) requestInfo(batch *redisnode.Batch, id string) {
	batch.Identity, batch.WantReplication = id, true
	if !g.settings.TrustReplicas {
		batch.Record = g.nodeKey
	}
}

// checkReplication returns and stores the reason why the dataset in the batch's INFO may not vote.
// outdated means that the number of servers recorded in ql:node must be updated.
func (g *Guard) checkReplication(
	batch *redisnode.Batch, id string,
) (refusal error, outdated bool) {
	state := redisnode.ParseReplication(batch.Replication)
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case batch.ReplicationErr != nil:
		refusal = fmt.Errorf("not voting: INFO: %w", batch.ReplicationErr)
	case state.Role != "master":
		refusal = errNotPrimary
	case state.Identity != id:
		refusal = errDatasetChanged
	default:
		outdated = g.observeReplicas(state, batch)
		refusal = g.replicas.checkMajority(batch.Sent)
	}
	g.refusal = refusal
	if refusal != nil {
		g.expectedID = ""
		g.info.invalidate()
	}
	return refusal, outdated
}

// votedEarly reports whether the node voted although this client believes it to be in quarantine.
// This means that an operator has admitted the node.
func (g *Guard) votedEarly(batch *redisnode.Batch) bool {
	g.mu.Lock()
	err := g.replicas.checkHeldKeys(batch.Sent)
	g.mu.Unlock()
	_, quarantined := err.(*WaitError)
	return quarantined && slices.ContainsFunc(batch.Calls, func(c redisnode.Call) bool {
		return c.Guarded && succeeded(&c)
	})
}

// readmitAndRetry handles guarded calls that found another dataset than they expected. It runs an
// admission and retries those calls once. If no other client has admitted the dataset yet, its
// quarantine starts now.
//
// It also corrects an admission that lies in the node's future, because the node's clock was set
// back.
func (g *Guard) readmitAndRetry(ctx context.Context, batch *redisnode.Batch) error {
	var retry []int
	inFuture, changed := false, false
	for i := range batch.Calls {
		c := &batch.Calls[i]
		if c.Guarded && c.Err == errDatasetChanged {
			retry, changed = append(retry, i), true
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
			inFuture = inFuture || err == nil && reply.Since > reply.Time
		}
	}
	if len(retry) == 0 && !inFuture {
		return nil
	}
	var refusal, err error
	if changed { // it may even be another server
		refusal, err = g.Handshake(ctx)
	} else {
		refusal, err = g.admit(ctx, modeNormal, infoOf(batch))
	}
	if err != nil {
		return err
	}
	id, off := g.expected()
	if changed && !g.wasKeptFrom(batch.Identity) { // a key that was set may have a stale token
		retry = slices.DeleteFunc(retry, func(i int) bool { return batch.Calls[i].Void })
	}
	if refusal != nil || off || len(retry) == 0 {
		return nil // the calls keep their replies, which are not votes
	}
	return g.retryCalls(ctx, batch, retry, id)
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
		// A void call has set its key. It stays void, and so gets a release, unless it wins a vote.
		if !batch.Calls[i].Void || err == nil && succeeded(&subset.Calls[k]) {
			batch.Calls[i] = subset.Calls[k]
		}
	}
	batch.Stepped = batch.Stepped || subset.Stepped
	return err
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
	check := !g.off && !g.replicas.trusted && slices.ContainsFunc(batch.Calls,
		func(c redisnode.Call) bool { return c.Command.Script.NeedsKey })
	if check {
		g.requestInfo(batch, g.lastID)
	} else if g.noInfo && !g.off {
		batch.Identity = noInfoID
	}
	g.mu.Unlock()
	if err := g.Exec(ctx, batch); err != nil || !check {
		return err
	}
	return g.checkHeldKeys(ctx, batch)
}

// succeeded reports whether the reply says that the node has the key with our owner token.
func succeeded(c *redisnode.Call) bool {
	return c.Reply != "" && (c.Reply[0] == script.Done || c.Reply[0] == script.Ours)
}

func asksForVotes(b *redisnode.Batch) bool {
	for i := range b.Calls {
		if b.Calls[i].Guarded {
			return true
		}
	}
	return false
}

// refusesWrites reports whether err is the reply of a node that is up but refuses all writes.
func refusesWrites(err error) bool {
	return err != nil && redisnode.HasCode(err, "OOM", "MISCONF", "NOREPLICAS", "CLUSTERDOWN")
}

// writeRefusal returns the node's error if a guarded call failed because the node refuses writes.
func writeRefusal(b *redisnode.Batch) error {
	for i := range b.Calls {
		if c := &b.Calls[i]; c.Guarded && refusesWrites(c.Err) {
			return c.Err
		}
	}
	return nil
}

// voidVotes replaces the replies to the guarded calls with the refusal.
func voidVotes(b *redisnode.Batch, refusal error) {
	for i := range b.Calls {
		if b.Calls[i].Guarded {
			voidCall(&b.Calls[i], refusal)
		}
	}
}

// voidCall replaces a call's reply with the refusal, and notes whether the node may have the key.
func voidCall(c *redisnode.Call, refusal error) {
	if c.Err == nil {
		c.Void = succeeded(c)
		c.Reply, c.Err = "", refusal
	}
}
