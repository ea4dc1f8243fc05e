package guard

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// recountInterval is the time between two checks of the address of a node that does not vote.
const recountInterval = 5 * time.Second

// modeCheck is the mode of recount.lua for a check that counts. Its other mode is modeReadOnly.
const modeCheck = "check"

// Why the number of a node's servers does not fall.
var (
	errNoPlainAddress = errors.New("the node uses Sentinel or is a Redis Cluster")
	errSilentReplica  = errors.New("a Redis replica fell silent, as in a partition")
	errInterrupted    = errors.New("no client could confirm that they were removed, as after a" +
		" partition, a power failure or 30 s without clients, or with Sentinel")
	errOtherDataset = errors.New("it has restarted or was promoted without them")
	errUnchecked    = errors.New("no client has checked its address yet")
	errMinReplicas  = errors.New("min-replicas-to-write demands them")
	errAddressMoved = errors.New("its address now leads to another server")
)

// An outlook says how the stop of a node without its majority ends.
type outlook struct {
	obstacle error         // why it does not end by itself; nil if it does
	left     time.Duration // from readAt until it does
	readAt   clock.Reading
}

// A recount lets a node vote again after its Redis replicas were removed.
//
// To a primary, a removed Redis replica looks like one that was promoted. Only the node's address
// shows whether the primary has been replaced. So while the primary lacks its majority, the recount
// repeatedly checks that a new connection to the address still reaches that primary. After enough
// checks, recount.lua records that the node has only the servers that are connected now, and the
// node votes again. That script has the exact rules.
type recount struct {
	*env
	node redisnode.Node
	info *serverInfo

	mu        sync.Mutex // guards the fields below
	outlook   outlook    // zero if it is unknown
	checkedAt clock.Reading
	delay     time.Duration // from checkedAt until the next check
	failure   error         // of the last check
}

// lacksMajority reports whether the primary lacked its majority when it was last observed. The
// result is true even during the grace period (replicaGrace) in which the node still votes. Called
// with g.mu held.
func (g *Guard) lacksMajority() bool {
	_, stopped := g.refusal.(*missingReplicasError)
	aboutToStop := g.refusal == nil && 2*(1+g.replicas.connected) <= g.replicas.servers
	return stopped || aboutToStop
}

// isPossible reports whether the node is behind a plain address.
func (r *recount) isPossible() bool {
	node, ok := r.node.(redisnode.Redialer)
	return ok && node.HasPlainAddress()
}

// isDue reports whether a node that does not vote needs its next check.
func (r *recount) isDue() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.checkedAt.IsZero() || r.now().Since(r.checkedAt) >= r.delay
}

// check makes a new connection to the node's address. The result reached describes the server that
// answered, and is zero if none did.
//
// The argument lacking is true if the primary lacks its majority. Only then does check also run
// recount.lua, and set the result done if the primary has its majority now. For a primary that had
// its majority anyway, done would always be true, and would cause a needless handshake.
//
// The argument extra is how much longer than MaxTTL the node's quarantine lasts.
func (r *recount) check(
	ctx context.Context, lacking bool, extra time.Duration,
) (reached redisinfo.ServerInfo, done bool) {
	var reply script.RecountReply
	check := func(ctx context.Context, node redisnode.Node) (err error) {
		defer redisnode.RecoverAsError(&err)
		server, err := node.Describe(ctx)
		if err != nil {
			return err
		}
		reached = server
		if lacking {
			reply, err = r.ask(ctx, node, server, modeCheck, extra)
		}
		return err
	}
	err := r.node.(redisnode.Redialer).Redial(ctx, check)
	delay := recountInterval
	if reply.PhaseLeft > 0 {
		delay = min(delay, reply.PhaseLeft)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failure = err
	r.checkedAt = r.now()
	r.delay = delay
	return reached, reply.Letter == script.Done
}

// refresh reads the outlook from the node, unless it is recent. A failure leaves it as it is.
func (r *recount) refresh(ctx context.Context, extra time.Duration) {
	readAt := r.current().readAt
	recent := !readAt.IsZero() && r.now().Since(readAt) < 2*recountInterval
	if recent || !r.isPossible() {
		return
	}
	defer redisnode.RecoverAsError(new(error))
	if server, err := r.node.Describe(ctx); err == nil {
		_, _ = r.ask(ctx, r.node, server, modeReadOnly, extra)
	}
}

// ask runs recount.lua on the argument node, and stores in r.outlook when or whether the stop will
// end. The argument server must be what node.Describe has just returned. If that description
// already rules out a recount, for example because the server is not a primary, ask sends no script
// and returns a zero reply.
func (r *recount) ask(
	ctx context.Context, node redisnode.Node, server redisinfo.ServerInfo, mode string,
	extra time.Duration,
) (reply script.RecountReply, err error) {
	if server.RunID != r.info.cached().details.RunID {
		return reply, errAddressMoved
	}
	state := redisinfo.ParseReplication(server.Info)
	if obstacle := obstacleIn(server, state); obstacle != nil {
		r.store(obstacle, 0)
		return reply, nil
	}
	command := r.commands.Recount(mode, extra, state, originOf(server).process)
	batch := redisnode.Batch{Calls: []redisnode.Call{{Command: command}}}
	if err := node.Exec(ctx, &batch); err != nil {
		return reply, err
	}
	if err := batch.Calls[0].Err; err != nil {
		return reply, err
	}
	reply, err = script.ParseRecount(batch.Calls[0].Reply)
	if err == nil {
		r.store(obstacleOf(reply), reply.Left)
	}
	return reply, err
}

// obstacleIn returns why no check of this server counts, or nil.
func obstacleIn(server redisinfo.ServerInfo, state redisinfo.Replication) error {
	switch {
	case state.Role != "master":
		return errAddressMoved
	case server.Cluster:
		return errNoPlainAddress
	case server.GoodReplicas < server.MinReplicas: // Redis refuses writes until they return
		return errMinReplicas
	case state.Silent: // the replica may be cut off and promoted; a removed one disconnects
		return errSilentReplica
	}
	return nil
}

// obstacleOf returns why the node's record does not let the number fall, or nil.
func obstacleOf(reply script.RecountReply) error {
	switch {
	case reply.Letter == script.Interrupted:
		return errInterrupted
	case reply.Letter == script.WrongDataset:
		return errOtherDataset
	case reply.Letter == script.Unchecked:
		return errUnchecked
	}
	return nil
}

func (r *recount) store(obstacle error, left time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outlook = outlook{obstacle: obstacle, left: left, readAt: r.now()}
}

// reset forgets the last stop.
func (r *recount) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outlook = outlook{}
	r.failure = nil
}

// current returns the last known outlook.
func (r *recount) current() outlook {
	r.mu.Lock()
	defer r.mu.Unlock()
	o := r.outlook
	switch {
	case !r.isPossible():
		o.obstacle = errNoPlainAddress
	case r.failure == errAddressMoved:
		o.obstacle = errAddressMoved
	// The record shows only that checks are missing. This client knows why.
	case r.failure != nil && (o.obstacle == errInterrupted || o.obstacle == errUnchecked):
		o.obstacle = fmt.Errorf("checks on a new connection fail (%w)", r.failure)
	case o.readAt.IsZero():
		o.obstacle = errUnchecked
	case o.obstacle == errUnchecked && !r.settings.ReadOnly: // this client is about to check
		o.obstacle = nil
	}
	return o
}
